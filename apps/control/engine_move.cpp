#include "hanse/control/engine_move.hpp"

#include "hanse/control/requests/nodes.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

expected<unit> copy_engine_data(const node_asker& from, const node_asker& to, const json& engine) {
  for (std::uint64_t part = 0;; ++part) {
    HANSE_TRY(auto read, ask(from, export_data_request{engine, part}));
    if (read.data.empty()) return ok();
    HANSE_CHECK(ask(to, import_data_request{engine, part, std::move(read.data)}));
  }
}

error interrupted_move(const error& why) {
  return {errc::in_doubt, "the move was interrupted (" + to_string(why) + "); repeat it when both nodes run"};
}

} // namespace

bool may_have_arrived(const error& e) {
  return e == errc::timed_out || e == errc::link_closed || e == errc::cancelled || e == errc::in_doubt;
}

expected<named_engine> move_engine_between(const node_asker& from, const node_asker& to, const std::string& engine) {
  HANSE_TRY(const auto source, ask(from, status_request{}));
  HANSE_TRY(const auto target, ask(to, status_request{}));
  if (source.id == target.id) return error{errc::bad_value, "the engine is on that node already; name another one"};
  const auto left = ask(from, export_engine_request{.engine = engine, .to = to_string(target.id)});
  if (!left)
    return left.error() != errc::in_doubt && may_have_arrived(left.error()) ? interrupted_move(left.error())
                                                                            : left.error();

  const auto exported = left->engine.value_or(json::object());
  const auto copied = exported.value("hanse-engine", 1) > 1 ? copy_engine_data(from, to, exported) : ok();
  const auto arrived = copied ? ask(to, import_engine_request{.engine = exported}) : copied.error();
  if (!arrived) {
    const auto cancelled = ask(to, cancel_import_request{exported});
    if (!cancelled) return interrupted_move(arrived.error());
    if (!cancelled->imported) {
      const auto back = ask(from, import_engine_request{.engine = exported});
      if (!back) return interrupted_move(back.error());
      // An earlier attempt may have cancelled this move, so that the other node refuses it for good.
      return left->repeated.value_or(false) ? move_engine_between(from, to, engine) : arrived.error();
    }
  }
  if (left->kept.value_or(false))
    if (const auto finished = ask(from, finish_export_request{exported}); !finished)
      return interrupted_move(finished.error());
  return named_engine{arrived ? arrived->id : left->id, left->name};
}

} // namespace hanse::app
