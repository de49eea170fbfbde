// An engine's description (docs/reference/values.md), checked once and in a form that is quick to walk.
#pragma once

#include "hanse/crypto/bytes.hpp"

#include <deque>
#include <span>

namespace hanse::app::contract {

/// JavaScript reads larger integers inexactly, so JSON has them as text.
inline constexpr std::int64_t exact_integer_max = (std::int64_t{1} << 53) - 1;

struct shape;

/// A field, a parameter, an alternative or an item.
struct part {
  std::string name;
  const shape* type;
  bool is_optional = false;
  bool is_nullable = false;               ///< it may be nothing, which is then no default
  std::string fallback_json = {};         ///< its default, if that is a single value or an empty container
  bytes fallback = {};                    ///< in msgpack: what C++ means by nothing in this field
  std::vector<std::string> literals = {}; ///< if there are any, the field has one of these texts
  bool lacks_default = false;             ///< it is optional only because a message's missing field becomes None
};

/// A member of an enum, or a value of a `Literal`.
struct choice {
  std::string name; ///< empty in a `Literal`
  std::string value_json;
};

struct shape {
  enum kind_type : std::uint8_t {
    any,    ///< written as in `hanse send`
    opaque, ///< can hold a handle, with which a client could direct the engine to other engines
    boolean,
    integer,
    real,
    text,
    binary,
    identity,
    atom,
    list,
    map,
    tuple,
    variant,
    record,
    wrapper ///< the struct that CAF puts around an optional or a variant that is no field
  };
  kind_type kind = any;
  std::string name = {};
  std::vector<part> parts = {};
  std::int64_t min = 0;
  std::uint64_t max = 0;
  bool is_by_position = false; ///< a record that travels as a list
  bool is_incomplete = false;  ///< a record that has further fields
  bool upgrades = false;       ///< a record that converts the stored values of its earlier versions
  bool is_flags = false;       ///< an enum whose members can be combined
  std::string enum_name = {};
  std::vector<choice> choices = {}; ///< if there are any, the type has only these values

  /// Whether this map is a JSON object, and not a list of pairs.
  bool has_text_keys() const;
};

struct handler {
  std::string name;      ///< in the path; overloads share it
  std::string full_name; ///< in the description
  std::string key;       ///< the same for versions that differ only in namespaces and in the sizes of numbers
  std::string text;
  std::vector<part> arguments; ///< with the atoms
  std::vector<part> results;
  std::vector<std::string> result_names = {}; ///< of the fields of a `NamedTuple` that is returned
  const shape* rest = nullptr;
  bool is_rest_nullable = false;
  bool has_names = false;
  bool shows_choices = false; ///< release 0.10 does not describe them
  bool results_vary = false;  ///< in their number
  bool has_rule = false;      ///< of its own, in `handler_callers`

  /// Returns the arguments that the body of a request gives.
  std::vector<part> parameters(bool has_key) const;

  /// Whether the first parameter could be an object's key.
  bool takes_key() const;

  /// Whether the body is the only one of these parameters itself: a struct without a parameter's name.
  bool takes_bare(std::span<const part> given) const;
};

struct interface {
  interface() = default;
  interface(const interface&) = delete;
  interface& operator=(const interface&) = delete;

  bool is_cpp = false; ///< C++ tags its variants, and sends structs and maps as lists
  std::vector<handler> handlers;
  std::vector<handler> continuations;
  std::vector<handler> states; ///< for each handler of objects; the only argument is the type of their state
  std::deque<shape> shapes;    ///< owns them
};

/// Error: `bad_value`, also for a type that this release does not know.
expected<unit> read_interface(interface& to, std::string_view description, bool is_cpp);

} // namespace hanse::app::contract
