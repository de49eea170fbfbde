#include "hanse/control/requests/messages.hpp"

#include "hanse/text/json/body_text.hpp"

namespace hanse::app {

nlohmann::json spelt_results(const send_request::reply& sent) {
  if (!sent.msgpack) return sent.plain.value_or(nlohmann::json{});
  nlohmann::json spelt{{"msgpack", binary_of(*sent.msgpack)}};
  spell_out_body(spelt, "reply");
  return std::move(spelt["reply"]);
}

} // namespace hanse::app
