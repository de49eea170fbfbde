#include "hanse/control/engine_move.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

expected<unit> copy_engine_data(const node_asker& from, const node_asker& to, const json& engine) {
  for (std::uint64_t part = 0;; ++part) {
    HANSE_TRY(auto read, from({{"command", "export_data"}, {"engine", engine}, {"part", part}}));
    if (read.at("data") == "") return ok();
    HANSE_CHECK(
        to({{"command", "import_data"}, {"engine", engine}, {"part", part}, {"data", std::move(read["data"])}}));
  }
}

error interrupted_move(const error& why) {
  return {errc::in_doubt, "the move was interrupted (" + to_string(why) + "); repeat it when both nodes run"};
}

} // namespace

bool may_have_arrived(const error& e) {
  return e == errc::timed_out || e == errc::link_closed || e == errc::cancelled || e == errc::in_doubt;
}

control_result move_engine_between(const node_asker& from, const node_asker& to, const std::string& engine) {
  HANSE_TRY(const auto source, from({{"command", "status"}}));
  HANSE_TRY(const auto target, to({{"command", "status"}}));
  if (source.at("identity") == target.at("identity"))
    return error{errc::bad_value, "the engine is on that node already; name another one"};
  const auto left = from({{"command", "export_engine"}, {"engine", engine}, {"to", target.at("identity")}});
  if (!left)
    return left.error() != errc::in_doubt && may_have_arrived(left.error()) ? interrupted_move(left.error()) : left;

  const auto& exported = left->at("engine");
  const auto about_it = [&](const char* command) { return json{{"command", command}, {"engine", exported}}; };
  const auto copied = exported.value("hanse-engine", 1) > 1 ? copy_engine_data(from, to, exported) : ok();
  const auto arrived = copied ? to(about_it("import_engine")) : copied.error();
  if (!arrived) {
    const auto cancelled = to(about_it("cancel_import"));
    if (!cancelled) return interrupted_move(arrived.error());
    if (cancelled->at("imported") == false) {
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
