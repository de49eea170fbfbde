#include "hanse/control/engine_file.hpp"

#include "hanse/crypto/keys/internal/key_text.hpp"
#include "hanse/text/text_file.hpp"

#include <algorithm>
#include <fstream>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr std::size_t engine_file_size_max = 64 * 1024; ///< bytes without the data; parameters take most of it
constexpr int encrypted_engine_format = 3;

bool has_data(const json& engine) {
  return engine.contains("hanse-engine") && engine.at("hanse-engine") != 1;
}

/// Returns the object in `text`, or null.
json engine_head_in(std::string_view text) {
  auto head = parse_json(text);
  return head && head->is_object() && has_only_utf8(*head) ? *std::move(head) : json{};
}

/// Reads the beginning of an exported file. If the engine has data, `in` is left where that begins.
control_result read_engine_head(const fs::path& file, std::istream& in) {
  std::string line;
  for (char c = 0; line.size() < engine_file_size_max && in.get(c) && c != '\n';) line += c;
  if (auto head = engine_head_in(line); head.is_object() && has_data(head)) return head;
  HANSE_TRY(const auto text, read_text_file(file, engine_file_size_max));
  if (auto head = engine_head_in(text); head.is_object()) return head;
  return error{errc::bad_value, "this is not an exported engine"};
}

bool has_encrypted_key(const json& head) {
  return head.contains("hanse-engine") && head.at("hanse-engine") == encrypted_engine_format;
}

/// Returns the engine in the head of a file, as a node takes it.
control_result with_plain_key(json head, const passphrase_source& passphrase) {
  if (!has_encrypted_key(head)) return head;
  if (!head["key"].is_string() || !head["has_data"].is_boolean())
    return error{errc::bad_value, "this is not an exported engine"};
  const auto text = head["key"].get<std::string>();
  const auto key = internal::parse_key_text(as_byte_view(text), passphrase);
  if (key.code() == errc::wrong_passphrase && key.error().detail.empty())
    return error{
        errc::wrong_passphrase,
        "the engine was exported with another passphrase: that of its old node, unless the export was given one"};
  if (!key) return key.error();
  head["seed"] = key->with_seed([](auto seed) { return to_hex(seed); });
  head["hanse-engine"] = head["has_data"].get<bool>() ? 2 : 1;
  for (const auto* member : {"key", "has_data"}) head.erase(member);
  return head;
}

/// Returns the head of the file for the node's answer `left`. A key that the node has encrypted stays encrypted.
control_result engine_head_for(const left_engine& left, const std::optional<secret_bytes>& passphrase) {
  if (passphrase) return with_encrypted_key(*left.engine, *passphrase);
  if (!left.has_passphrase.value_or(false)) return *left.engine;
  if (left.encrypted) return *left.encrypted;
  return error{errc::unsupported_version, "the node is older than this program, and would export the key without its "
                                          "passphrase; restart it, or use --encrypt"};
}

/// Writes the file under a hidden name.
expected<unit> write_engine_file(const node_asker& node, const left_engine& left, const fs::path& hidden,
                                 const fs::path& file, const std::optional<secret_bytes>& passphrase) {
  const auto& engine = *left.engine;
  HANSE_TRY(const auto stored, engine_head_for(left, passphrase));
  const auto head = stored.dump(has_data(stored) ? -1 : 2) + '\n';
  if (head.size() > engine_file_size_max)
    return error{errc::too_long, "the engine's parameters do not fit a file; use `hanse engine move`"};
  HANSE_TRY(const auto out, open_file(hidden, O_WRONLY | O_CREAT | O_EXCL));
  HANSE_CHECK(write_all(out.get(), as_byte_view(head), file));
  for (std::uint64_t part = 0; has_data(engine); ++part) {
    HANSE_TRY(const auto read, ask(node, export_data_request{engine, part}));
    if (read.data.empty()) break;
    HANSE_CHECK(write_all(out.get(), read.data, file));
  }
  if (::fsync(out.get()) != 0) return io_failure(file, errno);
  return ok();
}

/// Returns the engine in the head of a file from the node that it is leaving, which alone knows the passphrase.
control_result engine_that_leaves_as(const node_asker& node, json head) {
  HANSE_TRY(const auto stored, ask(node, stored_engines_request{}));
  const auto leaving = std::ranges::find_if(stored.engines, [&head](const kept_engine& e) {
    return head["identity"] == to_string(e.id) && e.state == "leaving";
  });
  if (leaving == stored.engines.end()) return errc::not_found;
  HANSE_TRY(auto left, ask(node, export_engine_request{to_string(leaving->id), std::string{leaving_for_file}}));
  if (!left.has_passphrase.value_or(false) || !left.engine ||
      (*left.engine)["advert_version"] != head["advert_version"])
    return errc::not_found;
  return *std::move(left.engine);
}

/// Returns the engine in a file if the node is still waiting to hear that this export has succeeded.
control_result unfinished_export(const node_asker& node, const std::string& engine, const fs::path& file,
                                 const std::optional<secret_bytes>& passphrase) {
  std::ifstream in{file, std::ios::binary};
  HANSE_TRY(auto head, read_engine_head(file, in));
  if (head["name"] != engine && head["identity"] != engine) return errc::not_found;
  if (has_encrypted_key(head) && !passphrase) return engine_that_leaves_as(node, std::move(head));
  if (!has_encrypted_key(head) && passphrase) return errc::not_found;
  HANSE_TRY(auto exported, with_plain_key(std::move(head), [&passphrase] { return *passphrase; }));
  HANSE_CHECK(ask(node, export_data_request{exported}));
  return exported;
}

error interrupted_export(const error& why) {
  return {errc::in_doubt, "the export was interrupted (" + to_string(why) +
                              "); repeat it when the node runs, if that still lists the engine"};
}

expected<left_engine> finish_export_to(const node_asker& node, const json& engine, const fs::path& file) {
  const auto finished = ask(node, finish_export_request{engine});
  if (!finished) return interrupted_export(finished.error());
  return left_engine{*finished, file};
}

expected<unit> send_engine_data(const node_asker& node, const json& engine, bool takes_over, std::istream& in) {
  for (import_data_request request{.engine = engine, .take_over = takes_over};; ++request.part) {
    request.data.resize(move_part_bytes);
    in.read(reinterpret_cast<char*>(request.data.data()), move_part_bytes);
    request.data.resize(static_cast<std::size_t>(in.gcount()));
    if (request.data.empty()) return ok();
    HANSE_CHECK(ask(node, request));
  }
}

} // namespace

bool is_export_of(const fs::path& file, const identity& engine, std::uint64_t version) {
  if (std::error_code ignored; !fs::is_regular_file(file, ignored)) return false;
  std::ifstream in{file, std::ios::binary};
  auto head = read_engine_head(file, in);
  return head && (*head)["identity"] == to_string(engine) && (*head)["advert_version"] == version;
}

control_result with_encrypted_key(json engine, byte_view passphrase) {
  HANSE_TRY(const auto seed, from_hex(engine.value("seed", "")));
  if (seed.size() != 32) return error{errc::bad_value, "the node has not given the engine's key"};
  const auto key = key_pair::from_seed(std::span<const std::byte, 32>{seed});
  system_random random;
  HANSE_TRY(const auto text, internal::render_key_text(key, passphrase, internal::key_file_scrypt_log2_n, random));
  engine.erase("seed");
  engine["key"] = std::string{as_text(text)};
  engine["has_data"] = has_data(engine);
  engine["hanse-engine"] = encrypted_engine_format;
  return engine;
}

expected<left_engine> export_engine_to(const node_asker& node, const std::string& engine, const fs::path& file,
                                       const std::optional<secret_bytes>& passphrase) {
  std::error_code ignored;
  if (fs::exists(fs::symlink_status(file, ignored))) {
    if (fs::is_regular_file(file, ignored))
      if (const auto written = unfinished_export(node, engine, file, passphrase))
        return finish_export_to(node, *written, file);
    return io_failure(file, EEXIST);
  }
  if (::access(file.parent_path().c_str(), W_OK) != 0) return io_failure(file, errno);
  const auto hidden = temporary_name_beside(file);
  const auto left =
      ask(node, export_engine_request{.engine = engine, .to = std::string{leaving_for_file}, .temporary = hidden});
  if (!left)
    return left.error() != errc::in_doubt && may_have_arrived(left.error()) ? interrupted_export(left.error()) : left;
  if (!left->engine) return interrupted_export({errc::schema_mismatch, "the node's answer lacks the engine"});
  const auto& exported = *left->engine;
  auto written = write_engine_file(node, *left, hidden, file, passphrase);
  if (written) {
    const auto named = ask(node, name_export_request{exported, file});
    if (!named && may_have_arrived(named.error())) {
      fs::resize_file(hidden, 0, ignored); // the node removes it at its start, and so knows that it was not renamed
      return interrupted_export(named.error());
    }
    if (!named)
      written = named.error();
    else
      written = ::rename(hidden.c_str(), file.c_str()) == 0 ? sync_tree(file) : io_failure(file, errno);
  }
  if (written) return finish_export_to(node, exported, file);
  if (!fs::remove(hidden, ignored) && fs::exists(file, ignored)) return interrupted_export(written.error());
  return ask(node, import_engine_request{.engine = exported}) ? written.error() : interrupted_export(written.error());
}

expected<arrived_engine> import_engine_from(const node_asker& node, const fs::path& file, bool takes_over,
                                            const passphrase_source& passphrase) {
  std::ifstream in{file, std::ios::binary};
  HANSE_TRY(auto head, read_engine_head(file, in));
  HANSE_TRY(const auto engine, with_plain_key(std::move(head), passphrase));
  if (has_data(engine)) HANSE_CHECK(send_engine_data(node, engine, takes_over, in));
  import_engine_request request{.source = file, .engine = engine, .take_over = takes_over};
  auto answer = ask(node, request);
  if (!answer && answer.error() == errc::stale && !has_data(engine)) {
    request.from_file = true;
    answer = ask(node, request);
  }
  if (!answer && answer.error() != errc::in_doubt && may_have_arrived(answer.error()))
    return error{errc::in_doubt, "the import was interrupted (" + to_string(answer.error()) +
                                     "); repeat it when the node runs, if the file is still there"};
  if (answer) answer->removed = ::unlink(file.c_str()) == 0 || errno == ENOENT;
  return answer;
}

} // namespace hanse::app
