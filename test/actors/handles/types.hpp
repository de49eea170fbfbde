// The types of the tests of handles. This file knows nothing of Hanse.
#pragma once

#include <caf/allowed_unsafe_message_type.hpp>
#include <caf/byte_buffer.hpp>
#include <caf/default_enum_inspect.hpp>
#include <caf/error.hpp>
#include <caf/inspector_access.hpp>
#include <caf/result.hpp>
#include <caf/timespan.hpp>
#include <caf/type_id.hpp>
#include <caf/typed_actor.hpp>

#include <array>
#include <map>
#include <optional>
#include <set>
#include <variant>

namespace shop {

struct deposit {
  std::int64_t amount = 0;
};
struct withdrawal {
  std::int64_t amount = 0;
};
struct tree {
  std::int32_t value = 0;
  std::vector<tree> children = {};
};
struct record {
  std::optional<std::string> note;
  std::variant<std::int32_t, std::string, double> either;
  std::map<std::string, std::int16_t> table;
  std::set<std::uint8_t> small;
  std::vector<std::uint8_t> pixels;
  std::vector<bool> bits;
  std::array<std::uint16_t, 3> triple{};
  std::tuple<float, std::u16string> pair;
  caf::error problem;
  caf::message anything;
};
struct nothing {};
struct raw_bytes {
  caf::byte_buffer data;
  nothing none = {};
  std::vector<nothing> nones = {};
};
struct local_only {};
enum class shop_error : std::uint8_t { closed = 1, empty };

template <class F>
bool inspect(F& f, deposit& x) {
  return f.object(x).fields(f.field("amount", x.amount));
}
template <class F>
bool inspect(F& f, withdrawal& x) {
  return f.object(x).fields(f.field("amount", x.amount));
}
template <class F>
bool inspect(F& f, tree& x) {
  return f.object(x).fields(f.field("value", x.value), f.field("children", x.children));
}
template <class F>
bool inspect(F& f, record& x) {
  return f.object(x).fields(f.field("note", x.note), f.field("either", x.either), f.field("table", x.table),
                            f.field("small", x.small), f.field("pixels", x.pixels), f.field("bits", x.bits),
                            f.field("triple", x.triple), f.field("pair", x.pair), f.field("problem", x.problem),
                            f.field("anything", x.anything));
}
template <class F>
bool inspect(F&, nothing&) {
  return true;
}
/// Writes bytes as one span, as programs do for speed.
struct one_span {
  caf::byte_buffer& data;
};
template <class F>
bool inspect(F& f, one_span& x) {
  auto size = x.data.size();
  if (!f.begin_sequence(size)) return false;
  x.data.resize(size);
  return f.value(caf::span<
                 std::conditional_t<F::is_loading, caf::byte_buffer::value_type, const caf::byte_buffer::value_type>>{
             x.data.data(), size}) &&
         f.end_sequence();
}
template <class F>
bool inspect(F& f, raw_bytes& x) {
  one_span data{x.data};
  return f.object(x).fields(f.field("data", data), f.field("none", x.none), f.field("nones", x.nones));
}
template <class F>
bool inspect(F& f, shop_error& x) {
  return f.apply([&x] { return static_cast<std::uint8_t>(x); },
                 [&x](std::uint8_t number) {
                   x = static_cast<shop_error>(number);
                   return number == 1 || number == 2;
                 });
}

} // namespace shop

using sink_actor = caf::typed_actor<caf::result<void>(std::int32_t)>;

CAF_BEGIN_TYPE_ID_BLOCK(shop, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(shop, (shop::deposit))
CAF_ADD_TYPE_ID(shop, (shop::withdrawal))
CAF_ADD_TYPE_ID(shop, (shop::tree))
CAF_ADD_TYPE_ID(shop, (shop::record))
CAF_ADD_TYPE_ID(shop, (shop::nothing))
CAF_ADD_TYPE_ID(shop, (shop::raw_bytes))
CAF_ADD_TYPE_ID(shop, (shop::local_only))
CAF_ADD_TYPE_ID(shop, (shop::shop_error))
CAF_ADD_TYPE_ID(shop, (std::vector<std::int32_t>))
CAF_ADD_TYPE_ID(shop, (std::vector<std::string>))
CAF_ADD_TYPE_ID(shop, (sink_actor))
CAF_ADD_ATOM(shop, door, open_atom)
CAF_ADD_ATOM(shop, till, open_atom)
CAF_ADD_ATOM(shop, shop, echo_atom)
CAF_ADD_ATOM(shop, shop, fail_atom)
CAF_ADD_ATOM(shop, shop, promise_atom)
CAF_ADD_ATOM(shop, shop, fulfil_atom)
CAF_ADD_ATOM(shop, shop, delegate_atom)
CAF_ADD_ATOM(shop, shop, subscribe_atom)
CAF_ADD_ATOM(shop, shop, notify_atom)
CAF_ADD_ATOM(shop, shop, is_me_atom)
CAF_ADD_ATOM(shop, shop, watch_me_atom)
CAF_ADD_ATOM(shop, shop, link_me_atom)
CAF_ADD_ATOM(shop, shop, child_atom)
CAF_ADD_ATOM(shop, shop, large_atom)
CAF_ADD_ATOM(shop, shop, quit_atom)
CAF_END_TYPE_ID_BLOCK(shop)

CAF_ERROR_CODE_ENUM(shop::shop_error)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(shop::local_only)

void register_shop_types();
