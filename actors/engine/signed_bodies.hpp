// How signed and sealed values are written into bodies, and how engines sign their answers. Programs include
// actors/signed.hpp.
#pragma once

#include "hanse/actors/engine/interface.hpp"
#include "hanse/protocols/signed/sealed_record.hpp"
#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/protocols/wire/sign_request.hpp"

namespace hanse {

struct node_core;

namespace internal {

class handle_scope;

/// While it exists, this thread neither writes nor reads handles of actors. They mean nothing to a later reader.
class without_handles {
public:
  without_handles() noexcept;
  ~without_handles();
  without_handles(const without_handles&) = delete;
  without_handles& operator=(const without_handles&) = delete;

private:
  handle_scope* before_;
};

/// A serializer that is shown the value inside of a signed value or certificate, in place of its bytes.
class content_viewer : public caf::serializer {
public:
  using caf::serializer::serializer;
};

/// A body with one argument is that value in an array.
bytes body_of_value(byte_view value);
expected<bytes> value_of_body(expected<bytes> body);

template <class T>
expected<unit> assign(T& x, expected<T> read) {
  if (!read) return read.error();
  x = *std::move(read);
  return ok();
}

/// Writes `wire`, or passes the bytes that it reads to `take`. They are binary in a body, and hexadecimal text in other
/// formats.
template <class Inspector, class Take>
bool inspect_record(Inspector& f, const bytes& wire, Take take) {
  if constexpr (std::is_same_v<Inspector, caf::serializer>) {
    if (auto* out = writer_of(f)) {
      if (wire.empty())
        f.emplace_error(caf::sec::invalid_argument,
                        "a signed value, certificate or sealed value is empty; use std::optional if it may be absent");
      else
        out->blob(wire);
      return !wire.empty();
    }
  } else if constexpr (std::is_same_v<Inspector, caf::deserializer>) {
    if (auto* in = reader_of(f)) {
      bytes buffer;
      const auto read = read_bytes(*in, buffer);
      if (const auto taken = take(read); !taken) in->fail(taken.error()); // an earlier error of the reader stays
      return in->good();
    }
  }
  auto get = [&wire] { return to_hex(wire); };
  auto set = [&take](const std::string& text) {
    const auto read = from_hex(text);
    return read.has_value() && take(*read).has_value();
  };
  return f.apply(get, set);
}

bytes encode_group(const signer_group& group);
expected<signer_group> decode_group(byte_view wire);

// --- signed answers ---

inline constexpr std::string_view answer_type = "hanse.answer";

/// A message for each member of a group.
struct group_question {
  identity source;
  signer_group group;
  engine_interface interface;
  caf::message content;
  std::optional<protocol_id> protocol = {}; ///< none: that of the interface
  caf::timespan timeout = std::chrono::milliseconds{ttl_default_ms};
};

/// Encodes a message as the members get it.
expected<bytes> question_of(const caf::message& content, std::span<const handler_types> handlers);

/// Returns the body of the answer to `request`, which asks for the signature of an answer to `question`.
/// Errors: those of evidence::sign.
expected<bytes> sign_answer(const key_pair& key, const envelope& request, byte_view question, byte_view results);

/// Verifies such a body. Errors: those of msgpack_reader and of evidence::verify.
expected<evidence> read_signed_answer(const identity& member, const protocol_id& protocol, byte_view question,
                                      byte_view body);

/// Asks the members, and waits for the certificate of their answer. Errors: `threshold_not_met`, `timed_out`.
expected<evidence> certify(const node_core& core, const group_question& question);

/// Does the same without waiting, and runs `then` in the actor `self`. The node logs an error that `then` returns.
void certify_in(const node_core& core, const group_question& question, const caf::strong_actor_ptr& self,
                std::function<expected<unit>(const expected<evidence>&)> then);

/// Asks the members from the running engine. An answer counts if `take` succeeds. `end` gets the quorum's members.
void ask_quorum(const node_core& core, const group_question& question, bool needs_equal,
                std::function<expected<unit>(const identity& member, byte_view results)> take,
                std::function<void(const expected<std::vector<identity>>&)> end);

} // namespace internal

template <class Inspector>
bool inspect(Inspector& f, signer_group& x) {
  return internal::inspect_record(f, x.members().empty() ? bytes{} : internal::encode_group(x),
                                  [&x](byte_view wire) { return internal::assign(x, internal::decode_group(wire)); });
}

} // namespace hanse
