// Requests and responses of HTTP, without the library that reads and writes them.
#pragma once

#include "hanse/crypto/error.hpp"

#include <functional>
#include <optional>
#include <vector>

namespace hanse::app {

struct http_headers {
  std::vector<std::pair<std::string, std::string>> fields = {}; ///< as they were sent

  /// Returns the value, also an empty one, or nothing. The values of a repeated header are joined by commas.
  std::optional<std::string> find(std::string_view name) const;
  void add(std::string name, std::string value) { fields.emplace_back(std::move(name), std::move(value)); }
};

struct http_request {
  std::string method = "GET";
  std::string target = "/"; ///< it still has its percent signs and its query
  http_headers headers = {};
  std::string body = {};

  std::string_view path() const { return std::string_view{target}.substr(0, target.find('?')); }

  /// Returns the percent-decoded value of the query parameter `name`, or nothing if the target lacks that parameter.
  std::optional<std::string> parameter(std::string_view name) const;
};

/// Sends a part of a response at once. Returns false when the client has gone or the server stops, also for no text.
using stream_writer = std::function<bool(std::string_view text)>;

struct http_response {
  int status = 200;
  std::string body = {};
  std::string content_type = "application/json";
  http_headers headers = {};
  std::function<void(const stream_writer&)> stream = {}; ///< writes in place of `body`, until the connection closes
};

/// Returns nothing if a percent sign lacks its two digits.
std::optional<std::string> percent_decoded(std::string_view text);

/// The body says whether a handler has run, because a proxy sends the same statuses as we do.
http_response error_response(int status, const error& why, std::string_view outcome);

/// Says that no handler has run.
http_response refusal(int status, const error& why);

} // namespace hanse::app
