// A request whose caller wants the answer signed is [a mark, the arguments for the handler].
#pragma once

#include "hanse/protocols/wire/codec.hpp"

#include <optional>

namespace hanse::internal {

/// Returns the bytes before the arguments.
inline const bytes& sign_request_head() {
  static const auto head = [] {
    msgpack_writer out;
    out.array(2);
    out.blob(as_byte_view(std::string_view{"hanse-sign-answer-v1"}));
    return std::move(out).take();
  }();
  return head;
}

/// Returns the question in the body of a request that asks for a signed answer.
inline std::optional<byte_view> question_in(byte_view body) {
  const auto& head = sign_request_head();
  if (body.size() <= head.size() || !equal(body.first(head.size()), head)) return std::nullopt;
  return body.subspan(head.size());
}

} // namespace hanse::internal
