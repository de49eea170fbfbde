// See failed_messages.hpp.
#include "hanse/program/runtime/failed_messages.hpp"

#include "hanse/actors/engine_data.hpp"
#include "hanse/program/control/body_text.hpp"
#include "hanse/program/control/json_members.hpp"
#include "hanse/transport/router/local_messages.hpp"

namespace hanse::app {

using nlohmann::json;

json describe_given_up(const given_up_message& m) {
  auto item = HANSE_MEMBERS(m, number, at_ms, receiver, protocol);
  item["reason"] = to_string(m.why);
  item["in_doubt"] = m.why.code == errc::in_doubt;
  return item;
}

} // namespace hanse::app
