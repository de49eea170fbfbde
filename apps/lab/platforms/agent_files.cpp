#include "hanse/lab/platforms/agent_files.hpp"

#include "hanse/lab/plan/fault_type.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"

#include <fstream>
#include <iomanip>
#include <nlohmann/json.hpp>
#include <sstream>

namespace hanse::sim {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(range, min, max)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(field_value, hex, words)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(field_test, field, numbers, value)

void to_json(nlohmann::json& out, const action& a) {
  out = nlohmann::json::array({a.at, a.name()});
  for (const auto& key : a.keys()) std::visit([&out](const auto* value) { out.emplace_back(*value); }, key.value);
}

void from_json(const nlohmann::json& in, action& a) {
  const auto* type = action_called(in.at(1).get<std::string>());
  if (!type) throw nlohmann::json::other_error::create(501, "it has an unknown action", &in);
  a = *type;
  a.at = in.at(0);
  for (std::size_t i = 0; i < a.keys().size(); ++i) // a value may bring further keys
    std::visit([&](auto* value) { in.at(2 + i).get_to(*value); }, a.keys()[i].value);
}

} // namespace hanse::sim

namespace hanse::app {
namespace {

constexpr const char* orders_file = "agent.json";
constexpr std::size_t orders_size_max = 1 << 30; // enough for the longest schedule

} // namespace

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(agent_config, node, names, identities, engines, key_seed, has_engine, has_domain,
                                   domain, gossip, strangers, shapes_links, heal_ms, converge_ms, sends, misbehaviour)

expected<unit> write_orders(const std::filesystem::path& directory, const agent_config& orders) {
  return replace_file(directory / orders_file, to_line(nlohmann::json(orders)), 0600);
}

expected<agent_config> read_orders(const std::filesystem::path& directory) {
  HANSE_TRY(const auto text, read_text_file(directory / orders_file, orders_size_max));
  HANSE_TRY(const auto parsed, parse_json(text));
  try {
    return parsed.get<agent_config>();
  } catch (const nlohmann::json::exception& e) {
    return error{errc::bad_value,
                 std::string{orders_file} + " is not from this version of `hanse cluster run`: " + e.what()};
  }
}

std::filesystem::path testimony_file(const std::filesystem::path& directory) {
  return directory.string() + ".testimony";
}

std::string line_of(const sim::testimony& t) {
  std::ostringstream out;
  out << to_string(t.what) << ' ' << t.peer << ' ' << t.number << ' ' << t.value << ' ' << t.flag << ' '
      << std::quoted(t.text) << '\n';
  return out.str();
}

expected<std::vector<sim::testimony>> read_testimony(const std::filesystem::path& file, std::uint32_t nodes) {
  using kind = sim::testimony::kind;
  const auto& words = sim::words<kind>;
  std::ifstream lines{file};
  if (!lines) return io_failure(file, errno);
  std::vector<sim::testimony> all;
  for (std::string line, word; std::getline(lines, line) && !lines.eof();) {
    auto& t = all.emplace_back();
    std::istringstream in{line};
    in >> word >> t.peer >> t.number >> t.value >> t.flag >> std::quoted(t.text);
    const auto known = std::ranges::find(words, word);
    t.what = static_cast<kind>(known - words.begin());
    const bool may_name_stranger = t.what == kind::delivered || t.what == kind::accused;
    if (!in || known == words.end() || (t.peer >= nodes && !may_name_stranger))
      return error{errc::bad_value, file.string() + ": line " + std::to_string(all.size()) + " is damaged"};
  }
  return all;
}

} // namespace hanse::app
