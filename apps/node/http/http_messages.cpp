#include "hanse/node/http/http_messages.hpp"

#include "hanse/crypto/bytes.hpp"

#include <algorithm>
#include <boost/beast/core/string.hpp>
#include <nlohmann/json.hpp>
#include <ranges>

namespace hanse::app {

std::optional<std::string> http_headers::find(std::string_view name) const {
  std::optional<std::string> joined;
  for (const auto& [given, value] : fields)
    if (boost::beast::iequals(given, {name.data(), name.size()})) joined = joined ? *joined + ',' + value : value;
  return joined;
}

std::optional<std::string> http_request::parameter(std::string_view name) const {
  const auto query = std::string_view{target}.substr(std::min(path().size() + 1, target.size()));
  for (const auto pair : query | std::views::split('&')) {
    std::string text{std::from_range, pair};
    std::ranges::replace(text, '+', ' ');
    if (text.starts_with(std::string{name} + '=')) return percent_decoded(text.substr(name.size() + 1));
  }
  return std::nullopt;
}

std::optional<std::string> percent_decoded(std::string_view text) {
  std::string decoded;
  for (auto at = text.find('%'); at != text.npos; at = text.find('%')) {
    const auto byte = from_hex(text.substr(at + 1, 2));
    if (!byte || byte->size() != 1) return std::nullopt;
    decoded.append(text.substr(0, at)).append(as_text(*byte));
    text.remove_prefix(at + 3);
  }
  return decoded.append(text);
}

http_response error_response(int status, const error& why, std::string_view outcome) {
  const nlohmann::json body{{"error", {{"code", to_string(why.code)}, {"detail", why.detail}, {"outcome", outcome}}}};
  return {status, body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace)};
}

http_response refusal(int status, const error& why) {
  auto made = error_response(status, why, "unhandled");
  if (status == 429 || status == 503) made.headers.add("Retry-After", "1");
  return made;
}

} // namespace hanse::app
