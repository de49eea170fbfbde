// Requests and responses of HTTP, without the library that reads and writes them.
#pragma once

#include "hanse/crypto/error.hpp"

#include <functional>
#include <memory>
#include <optional>
#include <span>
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
  std::string body = {}; ///< for a client to send; a server's handler uses the next two

  std::optional<std::uint64_t> body_size = {}; ///< unknown for a body in chunks

  /// Reads the next part of the body, and returns its size. Only the last part leaves `to` unfilled.
  /// Error: `truncated`.
  std::function<expected<std::size_t>(std::span<std::byte> to)> read_body = {};

  std::string_view path() const { return std::string_view{target}.substr(0, target.find('?')); }

  /// Returns the percent-decoded value of the query parameter `name`, or nothing if the target lacks that parameter.
  std::optional<std::string> parameter(std::string_view name) const;

  /// The same for a number from 0 to `max`. Error: `bad_value`.
  expected<std::optional<std::uint64_t>> number(std::string_view name, std::uint64_t max) const;
};

/// Sends a part of a response at once. Returns false when the client has gone or the server stops, also for no text.
using stream_writer = std::function<bool(std::string_view text)>;

struct http_response {
  int status = 200;
  std::string body = {};
  std::string content_type = "application/json";
  http_headers headers = {};

  /// Writes in place of `body`. If it fails, it returns another response. The client gets that one if nothing was
  /// written yet, and otherwise sees the connection break.
  std::function<std::optional<http_response>(const stream_writer&)> stream = {};

  std::shared_ptr<void> kept = {}; ///< lives until the response is sent
};

/// Returns nothing if a percent sign lacks its two digits.
std::optional<std::string> percent_decoded(std::string_view text);

/// The body says whether a handler has run, because a proxy sends the same statuses as we do.
http_response error_response(int status, const error& why, std::string_view outcome);

/// Says that no handler has run.
http_response refusal(int status, const error& why);

} // namespace hanse::app
