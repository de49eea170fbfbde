#include "hanse/common/control/engine_move.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

expected<unit> copy_engine_data(const node_asker& from, const node_asker& to, const json& engine) {
  for (std::uint64_t part = 0;; ++part) {
    HANSE_TRY(auto read, from({{"command", "export_data"}, {"engine", engine}, {"part", part}}));
    if (read.at("data") == "") return ok();
    const auto written =
        to({{"command", "import_data"}, {"engine", engine}, {"part", part}, {"data", std::move(read["data"])}});
    if (is_unknown_to_node(written))
      return error{errc::unsupported_version, "the other node cannot store the data of engines; upgrade it"};
    if (!written && written.error().detail.starts_with("a row is not one")) // as a node of 0.5 says
      return error{errc::unsupported_version, "the other node cannot keep messages that wait in line or behind a "
                                              "failed turn, nor keys that engines share; upgrade it"};
    HANSE_CHECK(written);
  }
}

/// Refuses a node that would run the engine without its rules, or for a program that lacks its secret.
expected<unit> check_keeps_rules(const json& status, const json& engine) {
  const auto is_before = [version = status.value("version", "")](char minor) {
    return version.size() > 3 && version.starts_with("0.") && version[2] < minor && version[3] == '.';
  };
  if ((is_before('4') && (engine.contains("callers") || engine.contains("handler_callers"))) ||
      (is_before('5') && engine.contains("secret_hash")))
    return error{errc::unsupported_version, "the other node would forget who may call or run the engine; upgrade it"};
  return ok();
}

error interrupted_move(const error& why) {
  return {errc::in_doubt, "the move was interrupted (" + to_string(why) + "); repeat it when both nodes run"};
}

} // namespace

bool is_unknown_to_node(const control_result& answer) {
  return !answer && answer.error() == errc::bad_value && answer.error().detail.find("unknown ") != std::string::npos;
}

bool may_have_arrived(const error& e) {
  return e == errc::timed_out || e == errc::link_closed || e == errc::cancelled || e == errc::in_doubt;
}

control_result move_engine_between(const node_asker& from, const node_asker& to, const std::string& engine) {
  HANSE_TRY(const auto source, from({{"command", "status"}}));
  HANSE_TRY(const auto target, to({{"command", "status"}}));
  if (source.at("identity") == target.at("identity"))
    return error{errc::bad_value, "the engine is on that node already; name another one"};
  auto left = from({{"command", "export_engine"}, {"engine", engine}, {"to", target.at("identity")}});
  if (is_unknown_to_node(left)) left = from({{"command", "export_engine"}, {"engine", engine}});
  if (!left)
    return left.error() != errc::in_doubt && may_have_arrived(left.error()) ? interrupted_move(left.error()) : left;

  const auto& exported = left->at("engine");
  const auto about_it = [&](const char* command) { return json{{"command", command}, {"engine", exported}}; };
  auto copied = check_keeps_rules(target, exported);
  if (copied && exported.value("hanse-engine", 1) > 1) copied = copy_engine_data(from, to, exported);
  const auto arrived = copied ? to(about_it("import_engine")) : copied.error();
  if (!arrived) {
    const auto cancelled = to(about_it("cancel_import"));
    const bool was_never_started =
        is_unknown_to_node(cancelled) && !left->value("repeated", false) && !may_have_arrived(arrived.error());
    if (!cancelled && !was_never_started) return interrupted_move(arrived.error());
    if (!cancelled || cancelled->at("imported") == false) {
      const auto back = from(about_it("import_engine"));
      if (!back) return interrupted_move(back.error());
      // An earlier attempt may have cancelled this move, so that the other node refuses it for good.
      return left->value("repeated", false) ? move_engine_between(from, to, engine) : arrived.error();
    }
  }
  if (left->value("kept", false))
    if (const auto finished = from(about_it("finish_export")); !finished) return interrupted_move(finished.error());
  return json{{"identity", (arrived ? *arrived : exported).at("identity")}, {"name", exported.at("name")}};
}

} // namespace hanse::app
