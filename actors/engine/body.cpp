// Uses the functions that CAF keeps for each type id, so this is compiled once and not for every interface.
#include "hanse/actors/engine/body.hpp"

#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <caf/detail/message_data.hpp>
#include <caf/detail/meta_object.hpp>

#include <limits>

namespace hanse {
namespace {

using compat::byte_type;
using compat::string_view_type;

/// Atoms are empty types: their short name is the type name without namespaces and a trailing "_atom".
std::string_view short_name(string_view_type full) {
  auto name = compat::to_std(full);
  if (auto colon = name.rfind(':'); colon != name.npos) name.remove_prefix(colon + 1);
  if (name.ends_with("_atom")) name.remove_suffix(5);
  return name;
}

/// Why a type cannot be sent, or "".
std::string_view refusal_of(caf::type_id_t type) {
  if (type == caf::type_id_v<caf::strong_actor_ptr>)
    return "only typed handles can travel, and their interface needs a HANSE_PROTOCOL";
  if (type == caf::type_id_v<caf::message>) return "a caf::message cannot travel inside of another message";
  return {};
}

class body_saver final : public caf::serializer {
public:
  body_saver(std::size_t arguments, bytes buffer) : out(std::move(buffer)) { out.array(arguments); }

  expected<bytes> finish(bool complete) {
    if (!complete)
      return error{errc::schema_mismatch,
                   why_.empty() ? "an argument cannot be written: " + to_string(get_error()) : std::string{why_}};
    if (out.size() > body_size_max)
      return error{errc::too_long, "the message has " + std::to_string(out.size()) + " bytes and may have " +
                                       std::to_string(body_size_max) +
                                       "; send larger data as content (docs/guide/content.md)"};
    return std::move(out).take();
  }

  bool begin_object(caf::type_id_t type, string_view_type name) override {
    why_ = refusal_of(type);
    objects_.push_back({out.size(), 0, objects_.empty() && lists_ == 0, name});
    return why_.empty();
  }
  bool end_object() override {
    auto object = objects_.back();
    objects_.pop_back();
    if (object.fields == 0) {
      object.is_argument ? out.text(short_name(object.name)) : out.array(0);
      return true;
    }
    // msgpack writes the number of fields first, but CAF does not tell it. So the head of the array is corrected now.
    auto raw = std::move(out).take();
    auto head = raw.begin() + static_cast<std::ptrdiff_t>(object.at);
    if (object.fields < 16) {
      *head = static_cast<std::byte>(0x90 | object.fields);
    } else {
      *head = std::byte{0xdc};
      const std::byte count[] = {static_cast<std::byte>(object.fields >> 8), static_cast<std::byte>(object.fields)};
      raw.insert(head + 1, std::begin(count), std::end(count));
    }
    out = msgpack_writer::appending_to(std::move(raw));
    return true;
  }
  bool begin_field(string_view_type) override {
    if (objects_.back().fields++ == 0) out.array(0);
    return true;
  }
  bool begin_field(string_view_type name, bool is_present) override {
    begin_field(name);
    if (!is_present) out.nil();
    return true;
  }
  bool begin_field(string_view_type name, caf::span<const caf::type_id_t> types, size_t index) override {
    begin_field(name);
    out.array(2);
    out.text(compat::type_name(types[index]));
    return true;
  }
  bool begin_field(string_view_type name, bool is_present, caf::span<const caf::type_id_t> types,
                   size_t index) override {
    return is_present ? begin_field(name, types, index) : begin_field(name, false);
  }
  bool end_field() override { return true; }
  bool begin_tuple(size_t size) override { return begin_sequence(size); }
  bool end_tuple() override { return end_sequence(); }
  bool begin_sequence(size_t size) override {
    ++lists_;
    out.array(size);
    return true;
  }
  bool end_sequence() override {
    --lists_;
    return true;
  }

  bool value(byte_type x) override { return value(static_cast<uint8_t>(x)); }
  bool value(bool x) override { return out.boolean(x), true; }
  bool value(int8_t x) override { return out.integer(x), true; }
  bool value(uint8_t x) override { return out.unsigned_integer(x), true; }
  bool value(int16_t x) override { return out.integer(x), true; }
  bool value(uint16_t x) override { return out.unsigned_integer(x), true; }
  bool value(int32_t x) override { return out.integer(x), true; }
  bool value(uint32_t x) override { return out.unsigned_integer(x), true; }
  bool value(int64_t x) override { return out.integer(x), true; }
  bool value(uint64_t x) override { return out.unsigned_integer(x), true; }
  bool value(float x) override { return out.real(x), true; }
  bool value(double x) override { return out.real(x), true; }
  bool value(long double) override { return refuse("a long double"); }
  bool value(string_view_type x) override { return out.text(compat::to_std(x)), true; }
  bool value(const std::u16string&) override { return refuse("a std::u16string"); }
  bool value(const std::u32string&) override { return refuse("a std::u32string"); }
  bool value(caf::span<const byte_type> x) override {
    return out.blob({reinterpret_cast<const std::byte*>(x.data()), x.size()}), true;
  }

  msgpack_writer out;

private:
  struct object {
    std::size_t at; ///< where its array begins
    unsigned fields;
    bool is_argument;
    string_view_type name;
  };

  bool refuse(std::string_view what) {
    emplace_error(caf::sec::unsafe_type, std::string{what});
    return false;
  }

  std::vector<object> objects_;
  std::size_t lists_ = 0;
  std::string_view why_;
};

/// Reads untrusted bytes. Returns false at the first mismatch, and sets the reader's error.
class body_loader final : public caf::deserializer {
public:
  body_loader(byte_view body, std::size_t arguments) : in(body) { in.array_exactly(arguments); }

  /// `complete`: every argument was read.
  expected<unit> finish(bool complete, std::size_t read) {
    const bool is_refused = !complete && in.good();
    if (is_refused) in.fail({errc::bad_value, "its type refuses the value: " + to_string(get_error())});
    auto done = in.finish();
    if (done || complete || (read == 0 && !is_refused)) return done;
    return error{done.error().code, "argument " + std::to_string(read + 1) + ": " + to_string(done.error())};
  }

  bool fetch_next_object_type(caf::type_id_t&) override { return refuse("a type that says itself what it is"); }
  bool begin_object(caf::type_id_t type, string_view_type name) override {
    if (auto why = refusal_of(type); !why.empty()) return refuse(why);
    bool is_argument = objects_.empty() && lists_ == 0;
    if (is_argument && in.peek() == token_kind::text) { // an atom
      if (in.text(64) != short_name(name)) in.fail(errc::schema_mismatch);
      objects_.push_back(0);
    } else {
      objects_.push_back(in.array(codec_tokens_max));
      if (is_argument && objects_.back() == 0) in.fail(errc::schema_mismatch);
    }
    return in.good();
  }
  bool end_object() override {
    if (objects_.back() != 0) in.fail(errc::schema_mismatch);
    objects_.pop_back();
    return in.good();
  }
  bool begin_field(string_view_type) override {
    if (objects_.back() == 0) in.fail(errc::schema_mismatch);
    --objects_.back();
    return in.good();
  }
  bool begin_field(string_view_type name, bool& is_present) override {
    if (!begin_field(name)) return false;
    is_present = !in.nil();
    return in.good();
  }
  bool begin_field(string_view_type name, caf::span<const caf::type_id_t> types, size_t& index) override {
    return begin_field(name) && read_alternative(types, index);
  }
  bool begin_field(string_view_type name, bool& is_present, caf::span<const caf::type_id_t> types,
                   size_t& index) override {
    return begin_field(name, is_present) && (!is_present || read_alternative(types, index));
  }
  bool end_field() override { return true; }
  bool begin_tuple(size_t size) override {
    ++lists_;
    in.array_exactly(size);
    return in.good();
  }
  bool end_tuple() override { return end_sequence(); }
  bool begin_sequence(size_t& size) override {
    ++lists_;
    size = in.array(codec_tokens_max); // the reader has limited it to the remaining bytes
    return in.good();
  }
  bool end_sequence() override {
    --lists_;
    return true;
  }

  bool value(byte_type& x) override {
    x = static_cast<byte_type>(in.unsigned_integer(255));
    return in.good();
  }
  bool value(bool& x) override { return x = in.boolean(), in.good(); }
  bool value(int8_t& x) override { return number(x); }
  bool value(uint8_t& x) override { return number(x); }
  bool value(int16_t& x) override { return number(x); }
  bool value(uint16_t& x) override { return number(x); }
  bool value(int32_t& x) override { return number(x); }
  bool value(uint32_t& x) override { return number(x); }
  bool value(int64_t& x) override { return number(x); }
  bool value(uint64_t& x) override { return number(x); }
  bool value(float& x) override {
    double wide = 0;
    if (!value(wide)) return false;
    x = static_cast<float>(wide);
    return true;
  }
  bool value(double& x) override {
    auto next = in.peek(); // JSON users write 3 where 3.0 is meant
    bool is_whole = next == token_kind::unsigned_integer || next == token_kind::negative_integer;
    x = is_whole ? static_cast<double>(in.integer()) : in.real();
    return in.good();
  }
  bool value(long double&) override { return refuse("a long double"); }
  bool value(std::string& x) override { return x = in.text(codec_size_max), in.good(); }
  bool value(std::u16string&) override { return refuse("a std::u16string"); }
  bool value(std::u32string&) override { return refuse("a std::u32string"); }
  bool value(caf::span<byte_type> x) override {
    auto data = in.blob_exactly(x.size());
    if (in.good() && !data.empty()) std::memcpy(x.data(), data.data(), data.size());
    return in.good();
  }

  msgpack_reader in;

private:
  template <class T>
  bool number(T& x) {
    if constexpr (std::is_signed_v<T>) {
      auto wide = in.integer();
      if (wide < std::numeric_limits<T>::min() || wide > std::numeric_limits<T>::max()) in.fail(errc::bad_value);
      x = static_cast<T>(wide);
    } else {
      x = static_cast<T>(in.unsigned_integer(std::numeric_limits<T>::max()));
    }
    return in.good();
  }

  bool read_alternative(caf::span<const caf::type_id_t> types, size_t& index) {
    in.array_exactly(2);
    auto name = in.text(256);
    for (index = 0; index < types.size(); ++index)
      if (compat::type_name(types[index]) == name) return in.good();
    in.fail({errc::bad_value, "no such alternative"});
    return false;
  }

  bool refuse(std::string_view what) {
    in.fail({errc::bad_type, std::string{what}});
    return false;
  }

  std::vector<std::size_t> objects_; ///< remaining fields of each open object
  std::size_t lists_ = 0;
};

} // namespace

namespace internal {

msgpack_writer* writer_of(caf::serializer& f) noexcept {
  return typeid(f) == typeid(body_saver) ? &static_cast<body_saver&>(f).out : nullptr; // quicker than dynamic_cast
}

msgpack_reader* reader_of(caf::deserializer& f) noexcept {
  return typeid(f) == typeid(body_loader) ? &static_cast<body_loader&>(f).in : nullptr;
}

expected<bytes> write_body(std::size_t arguments, const std::function<bool(caf::serializer&)>& write, bytes buffer) {
  buffer.reserve(64); // for one allocation instead of several
  body_saver f{arguments, std::move(buffer)};
  try {
    return f.finish(write(f));
  } catch (const std::exception& e) {
    return error{errc::schema_mismatch, std::string{"an argument's inspect() threw: "} + e.what()};
  }
}

expected<unit> read_body(byte_view body, std::size_t arguments,
                         const std::function<bool(caf::deserializer&, std::size_t& read)>& read) {
  body_loader f{body, arguments};
  std::size_t done = 0;
  try {
    bool complete = f.in.good() && read(f, done);
    return f.finish(complete, done);
  } catch (const std::exception& e) {
    return error{errc::bad_value, "argument " + std::to_string(done + 1) + ": its inspect() threw: " + e.what()};
  }
}

bool read_identity(msgpack_reader& in, identity& x) {
  auto read = in.peek() == token_kind::text ? identity::parse(in.text(128))
                                            : identity::decode(in.blob_exactly(identity::size_bytes));
  if (read)
    x = *read;
  else
    in.fail(read.error());
  return in.good();
}

} // namespace internal

expected<bytes> encode_message(const caf::message& content, bytes buffer) {
  const auto types = content.types();
  const auto write = [&](caf::serializer& f) {
    if (types.empty()) return true;
    auto* at = content.cdata().storage();
    for (auto type : types) {
      auto& functions = caf::detail::global_meta_objects()[type];
      // CAF's own function for bytes was compiled without the faster way of body.hpp.
      bool is_written = type == caf::type_id_v<caf::byte_buffer>
                            ? f.apply(*reinterpret_cast<const caf::byte_buffer*>(at))
                            : functions.save(f, at);
      if (!is_written) return false;
      at += functions.padded_size;
    }
    return true;
  };
  return internal::write_body(types.size(), write, std::move(buffer));
}

expected<caf::message> decode_message(caf::type_id_list types, byte_view body, std::size_t* fitting) {
  caf::message result;
  HANSE_CHECK(internal::read_body(body, types.size(), [&](caf::deserializer& f, std::size_t& read) {
    if (types.empty()) return true;
    auto data = caf::detail::message_data::make_uninitialized(types);
    auto* at = data->storage();
    for (auto type : types) {
      auto& functions = caf::detail::global_meta_objects()[type];
      functions.default_construct(at);
      data->inc_constructed_elements();
      bool is_read = type == caf::type_id_v<caf::byte_buffer> ? f.apply(*reinterpret_cast<caf::byte_buffer*>(at))
                                                              : functions.load(f, at);
      if (!is_read) return false;
      at += functions.padded_size;
      ++read;
      if (fitting) *fitting = read;
    }
    result = caf::message{caf::message::data_ptr{data.release(), false}};
    return true;
  }));
  return result;
}

expected<caf::message> decode_message(std::span<const handler_types> handlers, byte_view body) {
  error best{errc::schema_mismatch, "the body fits no handler of the engine"};
  std::optional<std::size_t> most;
  for (auto& h : handlers) {
    std::size_t fitting = 0;
    auto content = decode_message(h.arguments, body, &fitting);
    if (content) return content;
    if (content.error().detail.empty() || (most && fitting <= *most)) continue;
    most = fitting;
    best.detail = "the body fits no handler of the engine: " + content.error().detail;
  }
  return best;
}

} // namespace hanse
