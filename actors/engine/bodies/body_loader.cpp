// Reads message bodies (body.hpp), which other nodes have written.
#include "hanse/actors/engine/bodies/body_loader.hpp"

#include "hanse/actors/engine/bodies/handle_scope.hpp"
#include "hanse/actors/engine/bodies/inspected_object.hpp"
#include "hanse/actors/engine/bodies/plain_locale.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"

#include <cmath>
#include <cstdlib>
#include <cstring>
#include <limits>
#include <list>
#include <map>

namespace hanse {
namespace {

/// Structs inside of each other that are given by the names of their fields. Each level reads its bytes once more.
constexpr std::size_t named_struct_depth_max = 32;
constexpr std::size_t message_types_max = 1024; ///< of a caf::message inside of a body
constexpr std::size_t kept_fields_max =
    4096; ///< unknown ones in one struct, whose count has 16 bits when it is written
constexpr std::size_t dropped_fields_max = 8; ///< that one body reports
constexpr std::size_t place_size_max = 100;   ///< bytes of the path to a field in an error
constexpr std::byte nil_head{0xc0};
constexpr std::byte real_head{0xcb}; ///< the first byte of a double in msgpack

/// Levels of objects and lists around a signed value, counted through the signed values that contain it. Each has a
/// body of its own, which the limits of the outer body do not see. Each signed value takes up to 20 KiB of stack.
constexpr std::size_t signed_depth_max = 512;
/// Bytes of all signed values in one body, each counted with those in it. A reader copies and hashes each of them.
constexpr std::size_t signed_bytes_max = 4 * message_size_max;

/// Returns the limit on a count in a body: `usual`, or none if an own peer has sent the body.
std::size_t count_max(std::size_t usual) {
  return internal::is_scope_of_own_peer() ? SIZE_MAX : usual;
}

void allow_arguments_of_scope(msgpack_reader& in) {
  in.allow_arguments();
  if (internal::is_scope_of_own_peer()) in.allow_any_count();
}

/// Whether `type` is an enum of one byte with the value `code`. CAF prints the code of an error as a value of its
/// category, so any other category would make it read foreign memory.
bool is_error_category(caf::type_id_t type, std::uint8_t code) {
  const auto& functions = *internal::functions_of(type);
  const auto takes = [&functions](std::uint16_t number) {
    internal::any_value value{functions};
    const auto load = [&](caf::deserializer& f, std::size_t&) { return functions.load(f, value.get()); };
    return internal::read_body(*encode_body(number), 1, load).has_value();
  };
  return functions.padded_size <= sizeof(std::max_align_t) && takes(code) && !takes(256);
}

struct loading_object : internal::inspected_object {
  std::size_t fields = 0;                                     ///< that remain in its array
  std::optional<std::map<std::string_view, byte_view>> named; ///< the remaining fields, if it came as a map
  std::vector<caf::type_id_t> types;                          ///< of a caf::message
  bool has_fields = false;                                    ///< its `inspect` has named one
  std::size_t fields_read = 0;
  unknown_fields* keeper = nullptr;    ///< its member for the fields that it does not know
  std::vector<std::string_view> names; ///< of its own fields, if it came as a map
  bool has_known_name = false;         ///< the map had one of them
  const std::byte* value_at = nullptr; ///< where the value of its open field begins
  bool is_in_variant = false;
  bool is_argument = false;
  bool is_wrapper = false; ///< of an optional or a variant, which cannot grow
};

/// Reads untrusted bytes. Returns false at the first mismatch, and sets the reader's error.
class body_loader final : public caf::deserializer {
public:
  using byte_type = compat::byte_type;
  using string_view_type = compat::string_view_type;

  body_loader(byte_view body, std::size_t arguments) : body_(body, internal::size_max_of_scope()) {
    internal::ensure_caf_types();
    allow_arguments_of_scope(body_);
    body_.array_exactly(arguments);
    if (outer_) charge_to_outer(body.size());
  }
  ~body_loader() override { innermost = outer_; }
  body_loader(const body_loader&) = delete;
  body_loader& operator=(const body_loader&) = delete;

  bool as_oldest = false;                       ///< see load_message
  bool is_exact = true;                         ///< see body_fit
  std::vector<internal::dropped_field> dropped; ///< likewise
  bool refuses_unknown_names = false;           ///< see read_setting
  bool refuses_loss = false;                    ///< see read_without_loss
  internal::skipped_fields* unknown = nullptr;  ///< likewise

  msgpack_reader& in() noexcept { return detours_.empty() ? body_ : detours_.back().in; }

  const std::byte* position() noexcept { return in().rest().data(); }

  /// Binary data fits only this machine's unsigned types. Otherwise, it could begin to fit a second handler.
  bool is_next_char_signed() noexcept {
    if (!lists_.empty() && lists_.back().form == list::binary) return std::is_signed_v<char>;
    return in().peek() == token_kind::negative_integer;
  }

  void keep_in(unknown_fields& member) noexcept {
    if (!objects_.empty()) objects_.back().keeper = &member;
  }

  /// An empty value travels as an empty struct. Skips that struct if `inspect` has read nothing since `at`.
  bool skip_if_empty(const std::byte* at) {
    if (position() == at) in().array_exactly(0);
    return in().good();
  }

  /// `complete`: every argument was read.
  expected<unit> finish(bool complete, std::size_t read) {
    const bool is_refused = !complete && in().good();
    if (is_refused)
      in().fail({errc::bad_value, "its type refuses the value: " + internal::text_of_refusal(get_error())});
    auto done = in().finish();
    if (done || complete) return done;
    if (outer_ && outer_->outer_) return done; // the text would grow with each level
    const bool is_in_field = !objects_.empty() && !objects_[0].field.empty();
    if (read == 0 && !is_refused && !is_in_field && done.error().detail.empty()) return done;
    return error{done.error().code, "argument " + std::to_string(read + 1) + place() + ": " + to_string(done.error())};
  }

  bool read_handle(caf::strong_actor_ptr& x, const engine_interface* interface) {
    actor_address address;
    if (in().peek() != token_kind::array) {
      if (!in().nil()) internal::read_identity(in(), address.at);
    } else if (const auto count = in().array(2); count == 2) {
      internal::read_identity(in(), address.at);
      std::ranges::copy(in().blob_exactly(address.ref.bytes.size()), address.ref.bytes.begin());
    } else if (count != 0) {
      in().fail(errc::bad_value);
    }
    if (!in().good() || !address.at) return in().good();
    auto* scope = internal::handle_scope::now;
    auto handle = scope ? scope->handle_of(address, interface) : error{errc::bad_type, "a handle outside of a node"};
    if (!handle) return refuse(handle.error());
    x = std::move(*handle);
    return true;
  }

  bool fetch_next_object_type(caf::type_id_t&) override {
    return refuse({errc::bad_type, "a type that says itself what it is"});
  }
  bool begin_object(caf::type_id_t type, string_view_type name) override {
    const bool is_argument = objects_.empty() && lists_.empty();
    if (type == caf::type_id_v<caf::strong_actor_ptr> && !begin_handle()) return false;
    auto& begun = objects_.emplace_back();
    begun.type = type;
    begun.is_argument = is_argument;
    begun.name = compat::to_std(name);
    if (in().peek() == token_kind::map) return read_named_fields(begun);
    if (is_argument && in().peek() == token_kind::text) { // an atom
      if (in().text(256) != internal::short_name(begun.name)) in().fail(errc::schema_mismatch);
    } else {
      begun.fields = in().array(codec_tokens_max);
      if (is_argument && begun.fields == 0) in().fail(errc::schema_mismatch);
    }
    return in().good();
  }
  bool end_object() override {
    const auto& ended = objects_.back();
    const bool is_atom = ended.is_argument && !ended.has_fields; // it must not fit every struct
    if (ended.named && !ended.named->empty() && !take_unknown_names(ended)) return false;
    if ((ended.named && !ended.has_fields) || (ended.fields != 0 && (is_atom || ended.is_wrapper)))
      return refuse(errc::schema_mismatch);
    if (ended.fields != 0 && !take_further_fields(ended)) return false;
    const bool is_handle = ended.type == caf::type_id_v<caf::strong_actor_ptr>;
    objects_.pop_back();
    return is_handle ? end_detour() : in().good();
  }
  bool begin_field(string_view_type name) override { return enter_field(compat::to_std(name), false); }
  bool begin_field(string_view_type name, bool& is_present) override {
    const auto& within = objects_.back();
    const bool is_wrapper = !within.has_fields && within.wraps(compat::to_std(name));
    if (!within.named && within.fields == 0 && !is_wrapper) { // an earlier version of the type lacks this field
      is_exact = is_present = objects_.back().is_wrapper = false;
      return true;
    }
    if (!enter_field(compat::to_std(name), true)) return false;
    objects_.back().is_wrapper = is_wrapper;
    is_present = !in().nil();
    if (is_present && as_oldest && !is_wrapper) {
      (void)in().raw();
      is_present = false;
    }
    return in().good();
  }
  bool begin_field(string_view_type name, caf::span<const caf::type_id_t> types, size_t& index) override {
    const bool is_wrapper = !objects_.back().has_fields && objects_.back().wraps(compat::to_std(name));
    if (!begin_field(name)) return false;
    objects_.back().is_wrapper = is_wrapper;
    return read_alternative(types, index);
  }
  bool begin_field(string_view_type name, bool& is_present, caf::span<const caf::type_id_t> types,
                   size_t& index) override {
    return begin_field(name, is_present) && (!is_present || read_alternative(types, index));
  }
  bool end_field() override {
    auto& within = objects_.back();
    if (within.type == caf::type_id_v<caf::message>) {
      if (within.field == "values" && within.types.empty())
        in().array_exactly(0); // CAF writes it, but does not read it
      if (within.field == "types")
        if (const auto kept = internal::keep_types(within.types); !kept) return refuse(kept.error());
    }
    skip_if_empty(std::exchange(within.value_at, nullptr));
    if (within.named ? !end_detour() : !in().good()) return false;
    within.field = {};
    within.is_in_variant = false;
    ++within.fields_read;
    return true;
  }
  bool begin_tuple(size_t size) override {
    const bool is_entry = size == 2 && !lists_.empty() && lists_.back() == list{list::map, objects_.size()};
    if (!is_entry && in().array(count_max(codec_tokens_max)) != size) in().fail(errc::bad_value);
    lists_.push_back({list::array, objects_.size()});
    last_list_ = {position(), size};
    return in().good();
  }
  bool end_tuple() override { return end_sequence(); }
  bool begin_sequence(size_t& size) override {
    const auto next = in().peek();
    if (next == token_kind::blob) begin_byte_list();
    lists_.push_back({next == token_kind::map    ? list::map
                      : next == token_kind::blob ? list::binary
                                                 : list::array,
                      objects_.size()});
    // The reader limits the size to the remaining bytes.
    const auto size_max = count_max(arguments_tokens_max);
    size = next == token_kind::map ? in().map(size_max) : in().array(size_max);
    last_list_ = {position(), size};
    if (size > message_types_max && internal::type_id_role(objects_) == internal::type_role::of_message &&
        (size > UINT16_MAX || !internal::is_scope_of_own_peer())) // CAF counts the types of a message in 16 bits
      in().fail(errc::too_long);
    return in().good();
  }
  bool end_sequence() override {
    if (const auto [at, size] = std::exchange(last_list_, {}); position() == at)
      for (std::size_t i = 0; i < size && in().good(); ++i) in().array_exactly(0);
    const auto ended = lists_.back().form;
    lists_.pop_back();
    return ended != list::binary || end_detour();
  }

  bool value(byte_type& x) override {
    x = static_cast<byte_type>(in().unsigned_integer(255));
    return in().good();
  }
  bool value(bool& x) override { return x = in().boolean(), in().good(); }
  bool value(int8_t& x) override { return number(x); }
  bool value(uint8_t& x) override {
    x = last_byte_ = static_cast<uint8_t>(in().unsigned_integer(255));
    return in().good();
  }
  bool value(int16_t& x) override { return number(x); }
  bool value(uint16_t& x) override {
    const auto role = internal::type_id_role(objects_);
    return role == internal::type_role::none ? number(x) : read_type(x, role);
  }
  bool value(int32_t& x) override { return number(x); }
  bool value(uint32_t& x) override { return number(x); }
  bool value(int64_t& x) override { return number(x); }
  bool value(uint64_t& x) override { return number(x); }
  bool value(float& x) override {
    double wide = 0;
    if (!value(wide)) return false;
    if (std::isfinite(wide) && std::abs(wide) > std::numeric_limits<float>::max())
      return refuse({errc::bad_value, "the number is too large for a float"});
    x = static_cast<float>(wide);
    return !refuses_loss || std::isnan(wide) || static_cast<double>(x) == wide ||
           refuse({errc::bad_value, "a float cannot hold this number exactly"});
  }
  bool value(double& x) override {
    auto& from = in();
    // CAF calls this for each number of a sequence, and `peek` would take as long as the rest.
    if (from.rest().empty() || from.rest().front() != real_head) return other_as_double(x);
    x = from.real();
    return from.good();
  }
  bool value(long double& x) override {
    if (in().peek() != token_kind::text) {
      double narrow = 0;
      const bool is_read = value(narrow);
      x = narrow;
      return is_read;
    }
    const std::string text{in().text(64)};
    const internal::plain_locale in_c;
    char* end = nullptr;
    x = std::strtold(text.c_str(), &end);
    if (text.empty() || end != text.c_str() + text.size()) in().fail(errc::bad_value);
    return in().good();
  }
  bool value(std::string& x) override {
    if (in().peek() != token_kind::blob) return x = in().text(SIZE_MAX), in().good();
    x = as_text(in().blob(SIZE_MAX));
    if (is_utf8(x)) in().fail(errc::bad_type); // only other strings travel as binary
    return in().good();
  }
  bool value(std::u16string& x) override { return code_units<std::uint16_t>(x); }
  bool value(std::u32string& x) override { return code_units<std::uint32_t>(x); }
  bool value(caf::span<byte_type> x) override {
    if (!lists_.empty() && lists_.back().form == list::binary)
      return std::all_of(x.begin(), x.end(), [this](byte_type& item) { return value(item); });
    bytes buffer;
    const auto data = internal::read_bytes(in(), buffer);
    if (data.size() != x.size()) in().fail(errc::bad_value);
    if (in().good() && !data.empty()) std::memcpy(x.data(), data.data(), data.size());
    return in().good();
  }

private:
  struct list {
    enum { array, map, binary } form;
    std::size_t objects; ///< that were open when it began
    bool operator==(const list&) const = default;
  };
  /// Bytes that are read in place of the body for a while.
  struct detour {
    explicit detour(byte_view part) : in(part, SIZE_MAX) { allow_arguments_of_scope(in); }
    explicit detour(bytes made) : buffer(std::move(made)), in(buffer, SIZE_MAX) { allow_arguments_of_scope(in); }
    bytes buffer;
    msgpack_reader in;
  };

  bool refuse(error why) {
    in().fail(std::move(why));
    return false;
  }

  /// Keeps or skips the fields that a later version of the type has added to a list.
  bool take_further_fields(const loading_object& ended) {
    is_exact = false;
    if (ended.keeper && ended.fields > kept_fields_max) return refuse_too_many_fields();
    const auto* first = position();
    for (std::size_t i = 0; i < ended.fields && in().good(); ++i) {
      if (in().nil()) continue; // it equals its fallback
      (void)in().raw();
      if (ended.keeper) continue;
      if (refuses_loss && !unknown) return refuse({errc::schema_mismatch, "the value has more fields than its type"});
      if (unknown) note_skipped_field();
      note_dropped(ended, "number " + std::to_string(ended.fields_read + i + 1));
    }
    if (!ended.keeper || !in().good()) return in().good();
    msgpack_writer out;
    out.array(ended.fields);
    out.raw({first, position()});
    ended.keeper->encoded = std::move(out).take();
    return true;
  }

  /// The same for a map. One that has none of the struct's names is another type, or a misspelling.
  bool take_unknown_names(const loading_object& ended) {
    is_exact = false;
    const auto& further = *ended.named;
    if (refuses_unknown_names || !ended.has_known_name || ended.is_wrapper || (refuses_loss && !ended.keeper))
      return refuse({errc::schema_mismatch, "there is no field \"" + std::string{further.begin()->first} + '"'});
    if (!ended.keeper) {
      for (const auto& [name, value] : further)
        if (value.front() != nil_head) note_dropped(ended, '"' + std::string{name} + '"');
      return true;
    }
    if (further.size() > kept_fields_max) return refuse_too_many_fields();
    ended.keeper->encoded = internal::map_of_fields({further.begin(), further.end()});
    ended.keeper->known = {ended.names.begin(), ended.names.end()};
    return true;
  }

  bool refuse_too_many_fields() {
    return refuse({errc::too_long, "it has more than " + std::to_string(kept_fields_max) + " unknown fields"});
  }

  void note_dropped(const loading_object& from, std::string field) {
    internal::dropped_field found{std::string{from.name}, std::move(field)};
    if (dropped.size() < dropped_fields_max && std::ranges::count(dropped, found) == 0)
      dropped.push_back(std::move(found));
  }

  void note_skipped_field() {
    std::vector<std::size_t> path;
    unknown->can_be_kept &= lists_.empty() && detours_.empty();
    for (std::size_t i = 0; i + 1 < objects_.size(); ++i) {
      path.push_back(objects_[i].fields_read);
      unknown->can_be_kept &= !objects_[i].is_in_variant;
    }
    if (unknown->can_be_kept) unknown->paths.push_back(std::move(path));
  }

  void charge_to_outer(std::size_t size) {
    outermost_ = outer_->outermost_;
    levels_around_ = outer_->levels_around_ + outer_->objects_.size() + outer_->lists_.size() + 1;
    outermost_->inner_bytes_ += size;
    if (levels_around_ > signed_depth_max)
      refuse({errc::too_deep, "signed values are nested in more than " + std::to_string(signed_depth_max) +
                                  " levels; refer to an earlier value by its hash"});
    if (outermost_->inner_bytes_ > signed_bytes_max)
      refuse({errc::too_long, "nested signed values have more than " + std::to_string(signed_bytes_max) + " bytes"});
  }

  /// Names the type and the field at which reading has stopped: " (job.owner.name)".
  std::string place() const {
    std::string path;
    for (std::size_t i = 0; i < objects_.size(); ++i) {
      const auto& open = objects_[i];
      if (open.is_wrapper) continue;
      if (path.empty() && open.type != caf::invalid_type_id) path = open.name;
      if (!open.field.empty()) (path += path.empty() ? "" : ".") += open.field;
      if (path.size() > place_size_max) break;
    }
    return path.empty() ? path : " (" + path + ')';
  }

  bool end_detour() {
    const auto done = in().finish();
    detours_.pop_back();
    return done || refuse(done.error());
  }

  /// CAF reads a handle as an id and a node, and looks the id up in its registry. So the handle is put there.
  bool begin_handle() {
    caf::strong_actor_ptr handle;
    if (!read_handle(handle, nullptr)) return false;
    auto* system = internal::system_of_scope();
    if (!system) return refuse({errc::bad_type, "a handle outside of a node"});
    context_ = compat::inspector_context(*system);
    auto fields = encode_body(handle ? internal::handle_scope::now->put_in_registry(handle) : 0, system->node());
    if (!fields) return refuse(fields.error());
    detours_.emplace_back(std::move(*fields));
    return true;
  }

  /// CAF reads bytes one by one where the program's type ids were registered without body.hpp.
  void begin_byte_list() {
    const auto data = in().blob(count_max(arguments_tokens_max - 1));
    if (!in().good()) return;
    msgpack_writer numbers;
    numbers.array(data.size());
    for (const auto byte : data) numbers.unsigned_integer(std::to_integer<std::uint8_t>(byte));
    detours_.emplace_back(std::move(numbers).take());
  }

  bool read_named_fields(loading_object& begun) {
    if (detours_.size() >= named_struct_depth_max) return refuse(errc::too_deep);
    auto& fields = begun.named.emplace();
    for (auto left = in().map(UINT16_MAX); left > 0 && in().good(); --left) {
      const auto name = in().text(256);
      fields[name] = in().raw();
    }
    return in().good();
  }

  bool enter_field(std::string_view name, bool is_optional) {
    auto& within = objects_.back();
    within.field = name;
    within.has_fields = true;
    within.is_wrapper = false;
    const auto missing = [&] {
      return refuse({errc::schema_mismatch, "the field \"" + std::string{name} + "\" is missing"});
    };
    within.value_at = position();
    if (!within.named) return within.fields-- == 0 ? missing() : in().good();
    const auto given = within.named->extract(name);
    if (!given && !is_optional) return missing();
    within.names.push_back(name);
    within.has_known_name |= !given.empty();
    static constexpr std::array nil{nil_head};
    detours_.emplace_back(given ? given.mapped() : byte_view{nil});
    within.value_at = position();
    return true;
  }

  template <class T>
  bool number(T& x) {
    if (!lists_.empty() && lists_.back().form == list::binary) return refuse(errc::bad_type);
    if constexpr (std::is_signed_v<T>) {
      const auto wide = in().integer();
      if (wide < std::numeric_limits<T>::min() || wide > std::numeric_limits<T>::max()) in().fail(errc::bad_value);
      x = static_cast<T>(wide);
    } else {
      x = static_cast<T>(in().unsigned_integer(std::numeric_limits<T>::max()));
    }
    return in().good();
  }

  /// JSON users write 3 where 3.0 is meant.
  [[gnu::noinline]] bool other_as_double(double& x) {
    const auto next = in().peek();
    if (next != token_kind::unsigned_integer && next != token_kind::negative_integer)
      return x = in().real(), in().good();
    std::int64_t whole = 0;
    if (!number(whole)) return false;
    x = static_cast<double>(whole);
    return (x < 0x1p63 && static_cast<std::int64_t>(x) == whole) ||
           refuse({errc::bad_value, "a double cannot hold this integer exactly"});
  }

  template <class Unit, class Text>
  bool code_units(Text& text) {
    text.resize(in().array(count_max(arguments_tokens_max)));
    for (auto& c : text) c = static_cast<Unit>(in().unsigned_integer(std::numeric_limits<Unit>::max()));
    return in().good();
  }

  bool read_type(caf::type_id_t& x, internal::type_role role) {
    const auto name = in().text(call_types_size_max);
    if (!in().good()) return false;
    x = caf::invalid_type_id;
    if (name.empty() && objects_.back().name == "caf::stream") return true; // a default-constructed one
    const auto type = internal::type_named(name);
    if (!type) return refuse(type.error());
    if (role == internal::type_role::of_error && !is_error_category(*type, last_byte_))
      return refuse({errc::bad_value, "no error of " + std::string{name} + " has this code"});
    if (role == internal::type_role::of_message) objects_.back().types.push_back(*type);
    x = *type;
    return true;
  }

  bool read_alternative(caf::span<const caf::type_id_t> types, size_t& index) {
    objects_.back().is_in_variant = true;
    in().array_exactly(2);
    const auto name = in().text(256);
    objects_.back().value_at = position();
    error why{errc::bad_value, "no such alternative"};
    for (index = 0; index < types.size(); ++index) {
      const auto alternative = internal::name_of_alternative(types[index]);
      if (alternative && *alternative == name) return in().good();
      if (!alternative) why = alternative.error();
    }
    return refuse(std::move(why));
  }

  static inline thread_local body_loader* innermost = nullptr;

  body_loader* outer_ = std::exchange(innermost, this); ///< reads the body that contains this one
  body_loader* outermost_ = this;
  std::size_t levels_around_ = 0;
  std::size_t inner_bytes_ = 0; ///< of the bodies in this one, if it is the outermost
  msgpack_reader body_;
  std::list<detour> detours_;
  internal::object_stack<loading_object> objects_;
  std::vector<list> lists_;
  std::pair<const std::byte*, std::size_t>
      last_list_;              ///< where the items of the list begin that has begun last, and how many
  std::uint8_t last_byte_ = 0; ///< the code of an error, when its category is read
};

template <class Read>
expected<unit> read_arguments(body_loader& f, std::size_t& done, const Read& read) {
  try {
    const bool complete = f.in().good() && read(f, done);
    return f.finish(complete, done);
  } catch (const std::exception& e) {
    return error{errc::bad_value, "argument " + std::to_string(done + 1) + ": its inspect() threw: " + e.what()};
  } catch (...) {
    return error{errc::bad_value, "argument " + std::to_string(done + 1) + ": its inspect() threw"};
  }
}

} // namespace

msgpack_reader* internal::reader_of(caf::deserializer& f) noexcept {
  return typeid(f) == typeid(body_loader) ? &static_cast<body_loader&>(f).in() : nullptr;
}

bool internal::read_handle(caf::deserializer& f, caf::strong_actor_ptr& x, const engine_interface* interface) {
  return static_cast<body_loader&>(f).read_handle(x, interface);
}

expected<unit> internal::read_body(byte_view body, std::size_t arguments,
                                   const std::function<bool(caf::deserializer&, std::size_t& read)>& read) {
  body_loader f{body, arguments};
  std::size_t done = 0;
  HANSE_CHECK(read_arguments(f, done, read));
  report_dropped(f.dropped);
  return ok();
}

expected<unit> internal::read_setting(byte_view body,
                                      const std::function<bool(caf::deserializer&, std::size_t&)>& read) {
  body_loader f{body, 1};
  f.refuses_unknown_names = true;
  std::size_t done = 0;
  return read_arguments(f, done, read);
}

void internal::keep_unknown_fields(caf::deserializer& f, unknown_fields& x) noexcept {
  if (reader_of(f)) static_cast<body_loader&>(f).keep_in(x);
}

void internal::report_dropped(const std::vector<dropped_field>& fields) {
  for (const auto& [type, field] : fields)
    if (handle_scope::now) handle_scope::now->note_dropped_field(type, field);
}

expected<unit> internal::read_without_loss(byte_view body,
                                           const std::function<bool(caf::deserializer&, std::size_t&)>& read,
                                           skipped_fields* unknown) {
  body_loader f{body, 1};
  f.unknown = unknown;
  f.refuses_loss = true;
  std::size_t done = 0;
  return read_arguments(f, done, read);
}

bool internal::read_identity(msgpack_reader& in, identity& x) {
  auto read = in.peek() == token_kind::text ? identity::parse(in.text(128))
                                            : identity::decode(in.blob_exactly(identity::size_bytes));
  if (read)
    x = *read;
  else
    in.fail(read.error());
  return in.good();
}

bool internal::parse_digest(std::string_view text, digest& x) {
  const auto data = from_hex(text);
  if (!data || data->size() != digest::size_bytes) return false;
  std::ranges::copy(*data, x.bytes.begin());
  return true;
}

bool internal::read_digest(msgpack_reader& in, digest& x) {
  bool is_digest = false;
  if (in.peek() == token_kind::text) {
    const auto text = in.text(message_size_max);
    is_digest = parse_digest(text.substr(text.starts_with("0x") ? 2 : 0), x);
  } else {
    bytes buffer;
    const auto data = read_bytes(in, buffer);
    is_digest = data.size() == digest::size_bytes;
    if (is_digest) std::ranges::copy(data, x.bytes.begin());
  }
  if (!is_digest) in.fail({errc::bad_value, "a digest has 32 bytes, or 64 hexadecimal digits"});
  return in.good();
}

byte_view internal::read_bytes(msgpack_reader& in, bytes& buffer) {
  const auto next = in.peek();
  if (next == token_kind::array) {
    buffer.resize(in.array(count_max(arguments_tokens_max)));
    for (auto& byte : buffer) byte = static_cast<std::byte>(in.unsigned_integer(255));
    return buffer;
  }
  if (next != token_kind::text) return in.blob(SIZE_MAX);
  const auto text = in.text(message_size_max);
  auto data = text.starts_with("0x") ? from_hex(text.substr(2)) : errc::bad_type;
  if (data)
    buffer = std::move(*data);
  else
    in.fail(errc::bad_type);
  return buffer;
}

expected<caf::message> internal::load_message(caf::type_id_list types, byte_view body, body_fit& fit, bool as_oldest) {
  caf::message result;
  const auto load = [&](caf::deserializer& f, std::size_t& read) {
    auto made = build_message(types, [&](caf::type_id_t type, const type_functions& functions, void* value) {
      auto& loader = static_cast<body_loader&>(f);
      const auto* at = loader.position();
      const bool is_read = type == caf::type_id_v<caf::byte_buffer>
                               ? f.apply(*static_cast<caf::byte_buffer*>(value))
                               : functions.load(f, value) && loader.skip_if_empty(at);
      read += is_read ? 1 : 0;
      return is_read;
    });
    if (!made) return false;
    result = *std::move(made);
    return true;
  };
  body_loader f{body, types.size()};
  f.as_oldest = as_oldest;
  HANSE_CHECK(read_arguments(f, fit.arguments, load));
  fit.is_exact = f.is_exact;
  fit.dropped = std::move(f.dropped);
  return result;
}

expected<caf::message> decode_message(caf::type_id_list types, byte_view body, std::size_t* fitting) {
  internal::body_fit fit;
  auto content = internal::load_message(types, body, fit);
  if (fitting) *fitting = fit.arguments;
  internal::report_dropped(fit.dropped);
  return content;
}

bool internal::read_char(caf::deserializer& f, char& x) noexcept {
  const auto read_as = [&](auto number) {
    if (!f.value(number)) return false;
    x = static_cast<char>(number);
    return true;
  };
  // The bytes that are stored and signed must not change, so writers keep their machine's sign and readers take both.
  const bool is_signed =
      reader_of(f) != nullptr ? static_cast<body_loader&>(f).is_next_char_signed() : std::is_signed_v<char>;
  return is_signed ? read_as(std::int8_t{}) : read_as(std::uint8_t{});
}

} // namespace hanse
