// What every request of the local sockets declares. The other headers of this folder have the requests of one subject:
//
//   struct domain_get_request {
//     static constexpr request_info info{"domain_get", audience::programs, "Returns a value."};
//     std::string domain, key;
//     void fields(field_list& f) { … }
//     using reply = …; // a struct with `fields`; optionally, `progress` names that of the lines before the reply
//   };
#pragma once

#include "hanse/control/requests/fields.hpp"

#include <functional>

namespace hanse::app {

/// Says who sends a request.
enum class audience : std::uint8_t {
  /// Anybody, also at the client socket. It never acts in the node's name, or changes what the node does for others.
  programs,
  scripts, ///< the node's owner, at the control socket
  hanse,   ///< likewise, but only Hanse's own clients, so the manual leaves it out and a release may change it
};

struct request_info {
  const char* command;
  app::audience audience;
  const char* about; ///< a sentence or two for the manual, in Markdown
};

template <class T>
concept request_type = has_fields<T> && has_fields<typename T::reply> && requires { request_info{T::info}; };

/// The reply of a request that has nothing to report.
struct empty_reply {
  void fields(field_list&) {}
};

/// A reply as a message, or an error.
using control_result = expected<nlohmann::json>;

/// Sends a request to one node, and returns its reply.
using node_asker = std::function<control_result(const nlohmann::json& request)>;

/// Error: `bad_value` with every problem, among them the keys that `fields` lacks.
expected<unit> read_request_into(const nlohmann::json& message, const field_list& fields);

template <request_type Request>
expected<Request> read_request(const nlohmann::json& message) {
  Request request{};
  HANSE_CHECK(read_request_into(message, forms::fields_of(request)));
  return request;
}

nlohmann::json request_message(const char* command, const field_list& given, const field_list& defaults);

/// Returns a request as a message. It leaves out the defaults, so that a node of the last release understands every
/// request that uses nothing new.
template <request_type Request>
nlohmann::json request_message(const Request& request) {
  Request defaults{};
  return request_message(Request::info.command, forms::fields_of(const_cast<Request&>(request)),
                         forms::fields_of(defaults));
}

/// Reads what a node has answered to a Request. Errors: the node's own, and those of read_reply.
template <request_type Request>
expected<typename Request::reply> reply_of(const control_result& result) {
  if (!result) return result.error();
  return read_reply<typename Request::reply>(*result);
}

template <request_type Request>
expected<typename Request::reply> ask(const node_asker& node, const Request& request) {
  return reply_of<Request>(node(request_message(request)));
}

/// A request and its answers, for the manual's tables.
struct request_description {
  request_info info;
  const value_form* arguments;
  const value_form* reply;
  const value_form* progress; ///< null if there is none
};

template <request_type Request>
request_description description_of() {
  request_description made{Request::info, &form_of<Request>(), &form_of<typename Request::reply>(), nullptr};
  if constexpr (requires { typename Request::progress; }) made.progress = &form_of<typename Request::progress>();
  return made;
}

/// The header of each subject ends with one of these.
template <request_type... Requests>
struct request_list {
  static std::vector<request_description> descriptions() { return {description_of<Requests>()...}; }
};

} // namespace hanse::app
