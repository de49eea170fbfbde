// Writes message bodies (body.hpp). Uses the functions that CAF keeps for each type id, so this is compiled once and
// not for every interface.
#include "hanse/actors/engine/bodies/body_loader.hpp"
#include "hanse/actors/engine/bodies/handle_scope.hpp"
#include "hanse/actors/engine/bodies/inspected_object.hpp"
#include "hanse/actors/engine/bodies/plain_locale.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"

#include <cstdio>

namespace hanse {
namespace {

class body_saver final : public caf::serializer {
public:
  using byte_type = compat::byte_type;
  using string_view_type = compat::string_view_type;

  body_saver(std::size_t arguments, bytes buffer) : out(std::move(buffer)) {
    internal::ensure_caf_types();
    out.array(arguments);
  }

  expected<bytes> finish(bool complete) {
    if (refusal_) return *refusal_;
    if (!complete)
      return error{errc::schema_mismatch, "an argument cannot be written: " + internal::text_of_refusal(get_error())};
    if (const auto size_max = internal::size_max_of_scope(); out.size() > size_max)
      return error{errc::too_long, "the message has " + std::to_string(out.size()) + " bytes and may have " +
                                       std::to_string(size_max) +
                                       "; send larger data as content (docs/guide/content.md)"};
    return std::move(out).take();
  }

  bool refuse(error why) {
    if (!refusal_) refusal_ = std::move(why);
    return false;
  }

  bool write_handle(const caf::strong_actor_ptr& x, const engine_interface* interface) {
    if (!x) return write_address(actor_address{});
    auto* scope = internal::handle_scope::now;
    return write_address(scope ? scope->address_of(x, interface) : internal::address_of_engine(x));
  }

  bool begin_object(caf::type_id_t type, string_view_type name) override {
    if (type == caf::type_id_v<caf::strong_actor_ptr> && !begin_handle()) return false;
    objects_.emplace_back(object{{type, compat::to_std(name)}, out.size(), 0, objects_.empty() && lists_ == 0});
    return is_within_limits();
  }
  bool end_object() override {
    const auto ended = objects_.back();
    objects_.pop_back();
    if (ended.type == caf::type_id_v<caf::strong_actor_ptr>) return end_handle();
    if (ended.fields > 0)
      correct_count(ended);
    else if (ended.is_argument)
      out.text(internal::short_name(ended.name));
    else
      out.array(0);
    return !ended.unknown || ended.fields == 0 || add_kept_fields(ended);
  }
  bool begin_field(string_view_type name) override {
    auto& in = objects_.back();
    in.field = compat::to_std(name);
    if (in.fields++ == 0) out.array(0);
    ++values_;
    in.value_at = out.size();
    return true;
  }
  bool begin_field(string_view_type name, bool is_present) override {
    begin_field(name);
    if (is_present)
      present_at_ = out.size();
    else
      out.nil();
    return true;
  }
  bool begin_field(string_view_type name, caf::span<const caf::type_id_t> types, size_t index) override {
    const auto alternative = internal::name_of_alternative(types[index]);
    if (!alternative) return refuse(alternative.error());
    begin_field(name);
    out.array(2);
    out.text(*alternative);
    values_ += 2;
    objects_.back().value_at = out.size();
    objects_.back().is_in_variant = true;
    ++lists_;
    return is_within_limits();
  }
  bool begin_field(string_view_type name, bool is_present, caf::span<const caf::type_id_t> types,
                   size_t index) override {
    return is_present ? begin_field(name, types, index) : begin_field(name, false);
  }
  bool end_field() override {
    fill_if_empty(objects_.back().value_at);
    if (std::exchange(objects_.back().is_in_variant, false)) --lists_;
    const auto& in = objects_.back();
    return in.type != caf::type_id_v<caf::strong_actor_ptr> || in.fields < 2 || take_node_of_handle(in.value_at);
  }
  bool begin_tuple(size_t size) override { return begin_sequence(size); }
  bool end_tuple() override { return end_sequence(); }
  bool begin_sequence(size_t size) override {
    ++lists_;
    values_ += size;
    if (!is_within_limits()) return false;
    const auto at = out.size();
    out.array(size);
    last_list_ = {at, out.size(), size};
    return true;
  }
  bool end_sequence() override {
    const auto ended = std::exchange(last_list_, {});
    if (out.size() == ended.items_at)
      for (std::size_t i = 0; i < ended.size; ++i) out.array(0);
    else if (out.size() == ended.span_ends_at)
      remove_head(ended);
    --lists_;
    return true;
  }

  bool value(byte_type x) override { return value(static_cast<uint8_t>(x)); }
  bool value(bool x) override { return out.boolean(x), true; }
  bool value(int8_t x) override { return out.integer(x), true; }
  bool value(uint8_t x) override { return out.unsigned_integer(x), true; }
  bool value(int16_t x) override { return out.integer(x), true; }
  bool value(uint16_t x) override {
    if (internal::type_id_role(objects_) == internal::type_role::none)
      out.unsigned_integer(x);
    else
      out.text(internal::functions_of(x) ? compat::type_name(x) : std::string_view{});
    return true;
  }
  bool value(int32_t x) override { return out.integer(x), true; }
  bool value(uint32_t x) override { return out.unsigned_integer(x), true; }
  bool value(int64_t x) override { return out.integer(x), true; }
  bool value(uint64_t x) override {
    if (!objects_.empty() && objects_.back().type == caf::type_id_v<caf::strong_actor_ptr>) handle_id_ = x;
    out.unsigned_integer(x);
    return true;
  }
  bool value(float x) override { return out.real(x), true; }
  bool value(double x) override { return out.real(x), true; }
  bool value(long double x) override {
    std::array<char, 64> text{};
    const internal::plain_locale in_c;
    const auto size = std::snprintf(text.data(), text.size(), "%La", x); // exact
    out.text({text.data(), static_cast<std::size_t>(size)});
    return true;
  }
  bool value(string_view_type x) override {
    if (const auto text = compat::to_std(x); is_utf8(text))
      out.text(text);
    else
      out.blob(as_byte_view(text));
    return true;
  }
  bool value(const std::u16string& x) override { return code_units(x); }
  bool value(const std::u32string& x) override { return code_units(x); }
  bool value(caf::span<const byte_type> x) override {
    const bool fills_list = out.size() == last_list_.items_at && x.size() == last_list_.size && x.size() != 1;
    out.blob({reinterpret_cast<const std::byte*>(x.data()), x.size()});
    if (fills_list) last_list_.span_ends_at = out.size();
    return true;
  }

  void add_at_end(const unknown_fields& member) noexcept {
    if (!objects_.empty()) objects_.back().unknown = &member;
  }

  /// A value whose `inspect` has written nothing since `at` travels as a struct without fields.
  void fill_if_empty(std::size_t at) {
    if (out.size() == at) out.array(0);
  }

  msgpack_writer out;

private:
  struct object : internal::inspected_object {
    std::size_t at = 0; ///< where its array begins
    unsigned fields = 0;
    bool is_argument = false;
    bool is_in_variant = false;
    std::size_t value_at = 0; ///< where the value of its open field begins
    const unknown_fields* unknown = nullptr;
  };
  /// The list that has begun last, while it is open.
  struct list {
    std::size_t at = 0, items_at = 0, size = 0;
    std::size_t span_ends_at = 0; ///< if its first value is a span with a byte for each item
  };

  /// A sequence whose bytes are written as one span travels as binary.
  void remove_head(const list& ended) {
    auto raw = std::move(out).take();
    raw.erase(raw.begin() + static_cast<std::ptrdiff_t>(ended.at),
              raw.begin() + static_cast<std::ptrdiff_t>(ended.items_at));
    out = msgpack_writer::appending_to(std::move(raw));
  }

  bool is_within_limits() {
    if (objects_.size() + lists_ + 2 > arguments_depth_max) // with the body, and the name of its handler
      return refuse({errc::too_deep,
                     "the message has more than " + std::to_string(arguments_depth_max) + " nested objects and lists"});
    if (values_ > arguments_tokens_max / 2 && !internal::is_scope_of_own_peer())
      return refuse({errc::too_long, "the message has more than " + std::to_string(arguments_tokens_max / 2) +
                                         " values; send large data as bytes"});
    return true;
  }

  /// msgpack writes the number of fields first, but CAF does not tell it. So the head of the array is corrected later.
  void correct_count(const object& ended) {
    auto raw = std::move(out).take();
    auto head = raw.begin() + static_cast<std::ptrdiff_t>(ended.at);
    if (ended.fields < 16) {
      *head = static_cast<std::byte>(0x90 | ended.fields);
    } else {
      *head = std::byte{0xdc};
      const std::array count{static_cast<std::byte>(ended.fields >> 8), static_cast<std::byte>(ended.fields)};
      raw.insert(head + 1, count.begin(), count.end());
    }
    out = msgpack_writer::appending_to(std::move(raw));
  }

  bool add_kept_fields(const object& ended) {
    auto raw = std::move(out).take();
    const auto whole = internal::with_kept_fields(byte_view{raw}.subspan(ended.at), *ended.unknown);
    if (whole) raw.resize(ended.at);
    out = msgpack_writer::appending_to(std::move(raw));
    if (!whole) return refuse(whole.error());
    out.raw(*whole);
    last_list_ = {}; // its places have moved
    present_at_ = 0;
    return true;
  }

  template <class Text>
  bool code_units(const Text& text) {
    if (!begin_sequence(text.size())) return false;
    for (const auto unit : text) out.unsigned_integer(unit);
    return end_sequence();
  }

  /// CAF is about to write the id and the node of a handle. They go to a buffer that `end_handle` discards.
  bool begin_handle() {
    auto* system = internal::system_of_scope();
    if (!system) return refuse({errc::schema_mismatch, "a handle can only be sent through the handle of an engine"});
    context_ = compat::inspector_context(*system);
    before_handle_ = {std::exchange(out, {}), present_at_};
    return true;
  }

  /// CAF has written the node of a handle, and is about to register its actor if that is local. Actors of different
  /// processes can have the same id.
  bool take_node_of_handle(std::size_t at) {
    if (handle_id_ == 0) return true;
    auto written = std::exchange(out, {}).take();
    written[at - 1] = std::byte{0x91}; // an array of one value
    auto node = decode_body<caf::node_id>(byte_view{written}.subspan(at - 1));
    if (!node) return refuse(node.error());
    handle_node_ = std::get<0>(*std::move(node));
    if (handle_node_ == internal::system_of_scope()->node())
      internal::handle_scope::now->expect_in_registry(handle_id_);
    return true;
  }

  bool end_handle() {
    std::tie(out, present_at_) = std::move(before_handle_);
    if (handle_id_ == 0) return write_address(actor_address{});
    const bool is_stream_end = !objects_.empty() && objects_.back().holds_stream_end();
    return write_address(internal::handle_scope::now->address_in_registry(handle_node_, handle_id_, is_stream_end));
  }

  bool write_address(const expected<actor_address>& address) {
    if (!address) return refuse(address.error());
    if (address->ref) {
      out.array(2);
      out.blob(address->at.wire());
      out.blob(address->ref.bytes);
    } else if (address->at) {
      out.blob(address->at.wire());
    } else if (present_at_ == out.size()) { // nil would make the optional absent
      out.array(0);
    } else {
      out.nil();
    }
    return true;
  }

  internal::object_stack<object> objects_;
  std::size_t lists_ = 0;
  list last_list_;
  std::size_t values_ = 0;
  std::size_t present_at_ = 0; ///< where the value of the last optional field begins
  std::pair<msgpack_writer, std::size_t> before_handle_;
  caf::actor_id handle_id_ = 0;
  caf::node_id handle_node_;
  std::optional<error> refusal_;
};

bool write_argument(caf::serializer& f, caf::type_id_t type, const internal::type_functions& functions, const void* x) {
  // CAF's own function for bytes was compiled without the faster way of body.hpp.
  if (type == caf::type_id_v<caf::byte_buffer>) return f.apply(*static_cast<const caf::byte_buffer*>(x));
  // Its function for handles tells only the actor, and not which of the actor's representatives this is.
  if (type == caf::type_id_v<caf::actor>)
    return internal::write_handle(f, caf::actor_cast<caf::strong_actor_ptr>(*static_cast<const caf::actor*>(x)),
                                  nullptr);
  auto& saver = static_cast<body_saver&>(f);
  const auto at = saver.out.size();
  const bool is_written = functions.save(f, x);
  saver.fill_if_empty(at);
  return is_written;
}

} // namespace

msgpack_writer* internal::writer_of(caf::serializer& f) noexcept {
  return typeid(f) == typeid(body_saver) ? &static_cast<body_saver&>(f).out : nullptr; // quicker than dynamic_cast
}

void internal::add_unknown_fields(caf::serializer& f, const unknown_fields& x) noexcept {
  if (!x.empty() && writer_of(f)) static_cast<body_saver&>(f).add_at_end(x);
}

bool internal::write_handle(caf::serializer& f, const caf::strong_actor_ptr& x, const engine_interface* interface) {
  return static_cast<body_saver&>(f).write_handle(x, interface);
}

expected<bytes> internal::write_body(std::size_t arguments, const std::function<bool(caf::serializer&)>& write,
                                     bytes buffer) {
  buffer.reserve(64); // for one allocation instead of several
  body_saver f{arguments, std::move(buffer)};
  try {
    return f.finish(write(f));
  } catch (const std::exception& e) {
    return error{errc::schema_mismatch, std::string{"an argument's inspect() threw: "} + e.what()};
  } catch (...) {
    return error{errc::schema_mismatch, "an argument's inspect() threw"};
  }
}

expected<bytes> encode_message(const caf::message& content, bytes buffer) {
  const auto types = content.types();
  const auto write = [&](caf::serializer& f) {
    return internal::each_value(content, [&](caf::type_id_t type, const auto* functions, const void* value) {
      if (functions && write_argument(f, type, *functions, value)) return true;
      return static_cast<body_saver&>(f).refuse(
          {errc::schema_mismatch, "a " + std::string{compat::type_name(type)} +
                                      " cannot be sent to another node: " + internal::text_of_refusal(f.get_error())});
    });
  };
  return internal::write_body(types.size(), write, std::move(buffer));
}

} // namespace hanse
