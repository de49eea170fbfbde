#include "hanse/cli/http/routes.hpp"

#include "hanse/cli/http/body_to_json.hpp"
#include "hanse/cli/http/event_stream.hpp"
#include "hanse/cli/http/file_transfers.hpp"
#include "hanse/cli/http/json_to_body.hpp"
#include "hanse/cli/http/openapi.hpp"
#include "hanse/control/socket_memory.hpp"
#include "hanse/control/spans.hpp"
#include "hanse/control/tasks/tasks.hpp"
#include "hanse/crypto/encryption/mac.hpp"
#include "hanse/crypto/hash.hpp"
#include "hanse/protocols/wire/codec.hpp"
#include "hanse/text/json/json_document.hpp"

#include <algorithm>
#include <format>
#include <ranges>
#include <strings.h>

namespace hanse::app::ingress {
namespace {

using nlohmann::json;

constexpr std::size_t http_body_max = 4 << 20;  ///< bytes of a call; its parsed JSON can take 30 times as much
constexpr std::size_t request_levels_max = 100; ///< of lists and objects in a body

/// Returns the decoded segments of a path, or nothing if one of them is not text.
std::optional<std::vector<std::string>> segments_of(std::string_view path) {
  if (!path.starts_with('/')) return std::nullopt;
  std::vector<std::string> segments;
  for (const auto segment : path.substr(1) | std::views::split('/')) {
    auto decoded = percent_decoded(std::string_view{segment});
    if (!decoded || !is_utf8(*decoded)) return std::nullopt;
    segments.push_back(*std::move(decoded));
  }
  return segments;
}

/// Engines remember numbers, and clients send texts such as UUIDs. Engines keep this result for days, so it must stay.
expected<std::uint64_t> idempotency_key_in(std::string_view header) {
  if (header.size() >= 2 && header.front() == '"' && header.back() == '"') header = header.substr(1, header.size() - 2);
  if (header.empty()) return error{errc::bad_value, "Idempotency-Key is empty; give a text such as a UUID"};
  const auto hash = blake2b_256({as_byte_view("hanse-http-idempotency-v1"), as_byte_view(header)});
  std::uint64_t number = 0;
  for (const auto byte : hash.view().first(8)) number = number << 8 | std::to_integer<std::uint64_t>(byte);
  return std::max<std::uint64_t>(1, number >> 1);
}

http_response only_with(const char* method) {
  auto made = refusal(405, {errc::bad_value, std::string{"this path takes only "} + method});
  made.headers.add("Allow", method);
  return made;
}

/// Reads the body of a call. A large one first waits for memory, which stays in `held`.
expected<std::string> read_arguments(const http_request& request, memory_share::hold& held) {
  const auto too_long = [] {
    return error{errc::too_long,
                 std::format("a call's body may have {} bytes; put larger data as a file", http_body_max)};
  };
  if (request.body_size.value_or(0) > http_body_max) return too_long();
  const auto size_max = static_cast<std::size_t>(request.body_size.value_or(http_body_max + 1));
  std::string body(std::min(size_max, http_small_bytes), '\0');
  HANSE_TRY(auto size, request.read_body(std::as_writable_bytes(std::span{body})));
  if (size == http_small_bytes && size < size_max) {
    constexpr std::size_t copies = 2; // the text, and the call that is made of it
    if (!held.add_when_possible(copies * size_max))
      return error{errc::queue_full, "other large calls have filled the memory for a minute; make fewer at once"};
    body.resize(size_max);
    HANSE_TRY(const auto rest, request.read_body(std::as_writable_bytes(std::span{body}).subspan(size)));
    size += rest;
    held.remove(copies * (size_max - size));
  }
  if (size > http_body_max) return too_long();
  body.resize(size);
  body.shrink_to_fit();
  return body;
}

/// What a client wants from a service.
struct wanted_call {
  std::string handler;
  std::optional<std::string> key;
  std::string arguments = {}; ///< as text, which takes far less memory while the call waits
  std::uint64_t idempotency_key = 0;
  std::string traceparent = {};
};

struct attempt {
  http_response response;
  bool may_be_outdated = false; ///< no handler has run, and a newer description or another engine could help
};

class routes {
public:
  routes(node_link& node, route_settings settings) : node_(node), settings_(std::move(settings)) {
    for (const auto& name : settings_.services) services_.emplace_back(name, node);
    calls_.size = answers_.size = events_.size = http_share_bytes;
  }

  std::optional<http_response> screen(const http_request& request) const {
    constexpr std::string_view scheme = "Bearer ";
    const auto given = request.headers.find("Authorization").value_or("");
    const auto token = given.substr(std::min(given.find_first_not_of(' ', scheme.size()), given.size()));
    if (request.path() == "/healthz" || (::strncasecmp(given.c_str(), scheme.data(), scheme.size()) == 0 &&
                                         equal_constant_time(as_byte_view(token), as_byte_view(settings_.token))))
      return std::nullopt;
    auto made = refusal(401, {errc::permission_denied, "send the header \"Authorization: Bearer TOKEN\", with the "
                                                       "token from the file that `hanse http` has printed"});
    made.headers.add("WWW-Authenticate", "Bearer");
    return made;
  }

  http_response serve(const http_request& request) {
    auto response = route(request);
    if (response.body.size() <= http_small_bytes) return response;
    if (answers_.is_full())
      return response_to({{errc::queue_full, "the answer was dropped, because large answers to slow clients fill the "
                                             "memory; ask for fewer at once, or read them sooner"},
                          outcome::in_doubt});
    response.kept = std::make_shared<memory_share::hold>(answers_, response.body.capacity());
    return response;
  }

private:
  http_response route(const http_request& request) {
    const auto segments = segments_of(request.path());
    if (!segments) return refusal(400, {errc::bad_value, "the path is not percent-encoded UTF-8"});
    const auto& path = *segments;
    const bool is_get = request.method == "GET";
    if (path.size() == 1 && path[0] == "healthz") return is_get ? health() : only_with("GET, HEAD");
    if (path.size() == 1 && path[0] == "openapi.json")
      return is_get ? http_response{200, to_line(openapi_document(services_, settings_), 1)} : only_with("GET, HEAD");
    for (const auto& topic : settings_.topics)
      if (path.size() == 2 && path[0] == "topics" && path[1] == topic.path)
        return is_get ? stream_topic(node_, events_, topic.target, request) : only_with("GET, HEAD");
    for (const auto& domain : settings_.file_domains) {
      if (path.size() != 2 || path[0] != "files" || path[1] != domain.path) continue;
      if (is_get) return get_file(node_.socket(), domain.target, request);
      return request.method == "POST" ? put_file(node_.socket(), domain.target, request) : only_with("GET, HEAD, POST");
    }
    for (auto& s : services_)
      if ((path.size() == 2 || path.size() == 3) && path[0] == s.name.path)
        return request.method == "POST" ? serve_call(s, path, request) : only_with("POST");
    return refusal(404, {errc::not_found, "nothing is served at this path; see /openapi.json"});
  }

  /// It needs no token, so it tells no details.
  http_response health() {
    return node_.caller() ? http_response{200, "{}"} : refusal(503, {errc::unreachable, "the node does not answer"});
  }

  http_response serve_call(service& s, const std::vector<std::string>& path, const http_request& request) {
    const auto began = steady_now();
    memory_share::hold held{calls_};
    const auto wanted = read_call(s, path, request, held);
    if (!wanted) return wanted.code() == errc::truncated ? refusal(400, wanted.error()) : response_to({wanted.error()});
    const auto known = s.recent();
    if (!known) return response_to({known.error()});
    auto first = try_call(**known, *wanted);
    if (!first.may_be_outdated || (*known)->asked_at >= began) return std::move(first.response);
    const auto now = s.fresh(began);
    if (!now) return response_to({now.error()});
    const auto facts = [](const found_service& f) { return std::tie(f.to, f.protocol, f.description); };
    return facts(**now) == facts(**known) ? std::move(first.response) : try_call(**now, *wanted).response;
  }

  static expected<wanted_call> read_call(const service& s, const std::vector<std::string>& path,
                                         const http_request& request, memory_share::hold& held) {
    wanted_call made{path.back(), path.size() == 3 ? std::optional{path[1]} : std::nullopt};
    HANSE_TRY(made.arguments, read_arguments(request, held));
    if (const auto key = request.headers.find("Idempotency-Key")) {
      if (!s.name.protocol.empty())
        return error{errc::constraint, "an Idempotency-Key is for one engine, and a repeated call to a domain could "
                                       "reach another member; call an engine, or leave the key out"};
      HANSE_TRY(made.idempotency_key, idempotency_key_in(*key));
    }
    if (auto parent = request.headers.find("traceparent");
        parent && parse_traceparent(*parent)) // W3C says to ignore others
      made.traceparent = *std::move(parent);
    return made;
  }

  /// Calls the first overload that the arguments fit.
  attempt try_call(const found_service& found, const wanted_call& wanted) {
    auto given =
        parse_json_strictly(wanted.arguments.empty() ? std::string_view{"{}"} : wanted.arguments, request_levels_max);
    if (!given) return {refusal(400, {given.code(), "the body: " + given.error().detail})};
    std::string problems;
    for (const auto& h : found.engine.handlers) {
      if (h.name != wanted.handler || (wanted.key && !h.takes_key())) continue;
      auto body = body_for(found.engine, h, wanted.key, *given);
      if (body) {
        *given = nullptr; // so only one request at a time is in its parsed form
        return send_call(found, h, *std::move(body), wanted);
      }
      problems += (problems.empty() ? "" : "; or for another overload, ") + body.error().detail;
    }
    if (!problems.empty()) return {refusal(400, {errc::schema_mismatch, problems}), true};
    std::vector<std::string> names;
    for (const auto& h : found.engine.handlers) names.push_back(h.name);
    const auto name = wanted.handler.substr(0, 100);
    const auto more = wanted.key ? " that takes a key" : suggestion(name, names);
    return {refusal(404, {errc::not_found, "the engine has no handler \"" + name + '"' + more}), true};
  }

  attempt send_call(const found_service& found, const handler& h, bytes body, const wanted_call& wanted) {
    const auto answer = node_.call(
        {found.to, found.protocol, std::move(body), settings_.timeout, wanted.idempotency_key, wanted.traceparent});
    if (answer.failed) {
      auto response = response_to(*answer.failed);
      const bool may_be_outdated = answer.failed->outcome == outcome::unhandled &&
                                   (response.status == 400 || response.status == 502 || response.status == 503);
      return {std::move(response), may_be_outdated};
    }
    auto text = json_of_results(found.engine, h, std::as_bytes(std::span{answer.body}));
    if (text) return {{200, *std::move(text)}};
    const error why{errc::in_doubt, "the handler has run, but its answer is no JSON: " + to_string(text.error())};
    return {response_to({why, outcome::in_doubt})};
  }

  node_link& node_;
  const route_settings settings_;
  std::deque<service> services_;
  memory_share calls_, answers_, events_; ///< apart, so that stalled streams cost no call its answer
};

} // namespace

http_handlers make_routes(node_link& node, route_settings settings) {
  const auto made = std::make_shared<routes>(node, std::move(settings));
  return {.serve = std::bind_front(&routes::serve, made), .screen = std::bind_front(&routes::screen, made)};
}

} // namespace hanse::app::ingress
