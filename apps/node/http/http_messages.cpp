#include "hanse/node/http/http_messages.hpp"

#include "hanse/crypto/bytes.hpp"

#include <algorithm>
#include <boost/beast/core/string.hpp>
#include <charconv>
#include <format>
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

expected<std::optional<std::uint64_t>> http_request::number(std::string_view name, std::uint64_t max) const {
  const auto text = parameter(name);
  if (!text) return std::optional<std::uint64_t>{};
  std::uint64_t value = 0;
  const auto [end, why] = std::from_chars(text->data(), text->data() + text->size(), value);
  if (why == std::errc{} && end == text->data() + text->size() && value <= max) return std::optional{value};
  return error{errc::bad_value, std::format("the parameter {} takes a number from 0 to {}", name, max)};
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
