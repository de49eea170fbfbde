// Errors of every layer below CAF: an enum of codes, an error value, and expected<T>. Input from peers, files and users
// is answered with these, not with exceptions. In CAF they travel as caf::error.
#pragma once

#include <cassert>
#include <cstdint>
#include <new>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace hanse {

/// Why something was refused or failed. The numbers travel between nodes and never change their meaning.
enum class errc : std::uint8_t {
  none = 0,
  // decoding
  truncated = 1,      ///< The input ends before the value is complete.
  trailing_bytes = 2, ///< The input has extra bytes after the value.
  not_canonical = 3,  ///< The value is not in its only permitted encoding.
  too_long = 4,       ///< A size or a count exceeds its limit.
  too_deep = 5,       ///< A value is nested more deeply than its limit allows.
  bad_type = 6,       ///< A value has another type than the reader expects.
  bad_value = 7,      ///< A value is invalid, or outside its permitted range.
  bad_checksum = 8,   ///< A checksum does not match, so the text or the file is damaged.
  bad_version = 9,    ///< The data has a format version that this release cannot read.
  // cryptography
  weak_key = 20,          ///< The public key is unsafe: it has a small order, or is not canonical.
  bad_signature = 21,     ///< The signature is not valid.
  wrong_signer = 22,      ///< The signer is not the identity that the data claims.
  threshold_not_met = 23, ///< Too few members of a group have signed or answered.
  wrong_passphrase = 24,  ///< The passphrase does not open the key file.
  bad_permissions = 25,   ///< Other users can read a file that must be private.
  decryption_failed = 26, ///< The data was encrypted for another recipient, or was altered.
  bad_proof = 27,         ///< The pre-shared key is missing or wrong.
  // messages
  expired = 40,              ///< The message's deadline or time to live has passed.
  clock_skew = 41,           ///< The clocks of the sender and the receiver differ too much.
  replayed = 42,             ///< The message is a duplicate, or is too old to rule that out.
  not_hosted = 43,           ///< The sending engine's advert names another node than the sending node.
  wrong_recipient = 44,      ///< The addressee is not at the node that got the message.
  hop_limit = 45,            ///< The message would pass through too many relays.
  unsupported_protocol = 46, ///< The receiver does not implement the protocol.
  unsupported_version = 47,  ///< The receiver does not implement this major version of the protocol.
  schema_mismatch = 48,      ///< The arguments or the stored value do not fit the expected types.
  stale = 49,                ///< A newer version or a newer copy exists.
  in_doubt = 50,             ///< The operation may or may not have taken effect.
  rate_limited = 51,         ///< The sender has made too many requests in a short time.
  // routing and transport
  no_route = 60,         ///< The node does not know where the destination is.
  no_address = 61,       ///< The destination's node is known, but has no usable address.
  untrusted = 62,        ///< A node's trust level is too low for the operation.
  constraint = 63,       ///< No receiver or transport satisfies the message's requirements.
  unreachable = 64,      ///< The node cannot connect to the other node.
  wrong_peer = 65,       ///< A node with another identity has answered at the address.
  handshake_failed = 66, ///< The TLS handshake has failed.
  unauthenticated = 67,  ///< The peer has sent data before the connection was authenticated.
  link_closed = 68,      ///< The peer has closed the connection, or the connection has broken.
  timed_out = 69,        ///< The operation did not finish within its timeout.
  queue_full = 70,       ///< A queue has reached its limit.
  table_full = 71,       ///< A table or a quota has reached its limit.
  duplicate_link = 72,   ///< A connection was closed because two nodes had two connections.
  // engines and programs
  engine_down = 80,       ///< The engine is not running.
  engine_error = 81,      ///< The engine's handler has reported an error of its own.
  not_found = 82,         ///< The requested item does not exist at this node.
  already_exists = 83,    ///< An item with that name or identity exists already.
  permission_denied = 84, ///< The caller is not allowed to do this.
  bad_config = 85,        ///< The configuration is invalid.
  io_error = 86,          ///< The operating system or the database has reported an error.
  cancelled = 87,         ///< The operation was cancelled.
  internal = 88,          ///< Hanse has a bug.
};

/// The name of `code` as written in the enum; "unknown" for a number that this build does not know.
std::string_view to_string(errc code) noexcept;

/// Whether `number` is one of the codes above.
bool is_known_errc(std::uint8_t number) noexcept;

/// A code, and what people need to know beyond it. `detail` is short, has no trailing full stop, and may be empty.
struct error {
  errc code = errc::none;
  std::string detail;

  error() = default;
  error(errc c) : code(c) {} // NOLINT: implicit on purpose, `return errc::truncated;`
  error(errc c, std::string d) : code(c), detail(std::move(d)) {}

  friend bool operator==(const error& a, const error& b) { return a.code == b.code; }
  friend bool operator==(const error& a, errc b) { return a.code == b; }
};

/// "code" or "code: detail".
std::string to_string(const error& e);

/// The result of something that succeeds without a value.
struct unit {
  friend bool operator==(unit, unit) { return true; }
};

/// A value or an error: like std::expected<T, error>, but an error or a code converts to it.
template <class T>
class [[nodiscard]] expected {
public:
  using value_type = T;

  expected(const T& value) : value_(value), has_value_(true) {}         // NOLINT: implicit like std::expected
  expected(T&& value) : value_(std::move(value)), has_value_(true) {}   // NOLINT
  expected(hanse::error e) : error_(std::move(e)), has_value_(false) {} // NOLINT
  expected(errc c) : error_(c), has_value_(false) {}                    // NOLINT

  expected(const expected& other) requires std::is_copy_constructible_v<T> { construct_from(other); }
  expected(expected&& other) noexcept(std::is_nothrow_move_constructible_v<T>) { construct_from(std::move(other)); }

  /// If the value's constructor throws, this holds `errc::internal` afterwards.
  expected& operator=(expected other) noexcept(std::is_nothrow_move_constructible_v<T>) {
    destroy();
    if constexpr (std::is_nothrow_move_constructible_v<T>) {
      construct_from(std::move(other));
    } else {
      try {
        construct_from(std::move(other));
      } catch (...) {
        ::new (&error_) hanse::error(errc::internal);
        has_value_ = false;
        throw;
      }
    }
    return *this;
  }

  ~expected() { destroy(); }

  bool has_value() const noexcept { return has_value_; }
  explicit operator bool() const noexcept { return has_value(); }

  T& value() & {
    assert(has_value());
    return value_;
  }
  const T& value() const& {
    assert(has_value());
    return value_;
  }
  T&& value() && {
    assert(has_value());
    return std::move(value_);
  }

  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(*this).value(); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }

  const hanse::error& error() const {
    assert(!has_value());
    return error_;
  }

  /// The code of the error, or `errc::none` when there is a value.
  errc code() const noexcept { return has_value() ? errc::none : error_.code; }

private:
  template <class Other>
  void construct_from(Other&& other) {
    has_value_ = other.has_value_;
    if (has_value_)
      ::new (&value_) T(std::forward<Other>(other).value_);
    else
      ::new (&error_) hanse::error(std::forward<Other>(other).error_);
  }

  void destroy() noexcept {
    if (has_value_)
      value_.~T();
    else
      error_.~error();
  }

  // A std::variant would do, but takes much longer to compile for each T.
  union {
    std::remove_const_t<T> value_;
    hanse::error error_;
  };
  bool has_value_;
};

/// Success, for `expected<unit>`.
inline expected<unit> ok() {
  return unit{};
}

} // namespace hanse

/// Returns the error of `expr` from the enclosing function, if it has one.
#define HANSE_CHECK(expr)                                                                                              \
  do {                                                                                                                 \
    if (auto hanse_check_ = (expr); !hanse_check_) return hanse_check_.error();                                        \
  } while (false)

#define HANSE_CONCAT_(a, b) a##b
#define HANSE_CONCAT(a, b) HANSE_CONCAT_(a, b)
#define HANSE_TRY_(tmp, var, expr)                                                                                     \
  auto tmp = (expr);                                                                                                   \
  if (!tmp) return tmp.error();                                                                                        \
  var = *std::move(tmp)

/// `HANSE_TRY(auto x, f());` declares x from an expected, or returns its error from the enclosing function.
#define HANSE_TRY(var, expr) HANSE_TRY_(HANSE_CONCAT(hanse_try_, __LINE__), var, expr)
