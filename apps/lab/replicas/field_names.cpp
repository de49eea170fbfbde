// Follows the layout that actors/engine/bodies/body_saver.cpp writes.
#include "hanse/lab/replicas/internal/field_names.hpp"

#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/signed_bodies.hpp"

namespace hanse::test {
namespace {

class field_namer final : public hanse::internal::content_viewer {
public:
  using byte_type = compat::byte_type;
  using string_view_type = compat::string_view_type;

  explicit field_namer(field_names& value) : open_{{&value, true}} {}

  bool begin_object(caf::type_id_t, string_view_type) override { return enter(next(), false); }
  bool end_object() override { return leave(); }
  bool begin_field(string_view_type name) override {
    auto& field = next();
    field.name = compat::to_std(name);
    return enter(field, true);
  }
  bool begin_field(string_view_type name, bool) override { return begin_field(name); }
  bool begin_field(string_view_type name, caf::span<const caf::type_id_t>, size_t) override {
    begin_field(name);
    open_.back().is_filled_next = false;
    return single(); // the name of the variant's type
  }
  bool begin_field(string_view_type name, bool, caf::span<const caf::type_id_t> types, size_t index) override {
    return begin_field(name, types, index);
  }
  bool end_field() override { return leave(); }
  bool begin_tuple(size_t) override { return enter(next(), false); }
  bool end_tuple() override { return leave(); }
  bool begin_sequence(size_t) override {
    auto& list = next();
    list.is_list = true;
    return enter(list, false);
  }
  bool end_sequence() override { return leave(); }

  bool value(byte_type) override { return single(); }
  bool value(bool) override { return single(); }
  bool value(int8_t) override { return single(); }
  bool value(uint8_t) override { return single(); }
  bool value(int16_t) override { return single(); }
  bool value(uint16_t) override { return single(); }
  bool value(int32_t) override { return single(); }
  bool value(uint32_t) override { return single(); }
  bool value(int64_t) override { return single(); }
  bool value(uint64_t) override { return single(); }
  bool value(float) override { return single(); }
  bool value(double) override { return single(); }
  bool value(long double) override { return single(); }
  bool value(string_view_type) override { return single(); }
  bool value(const std::u16string&) override { return single(); }
  bool value(const std::u32string&) override { return single(); }
  bool value(caf::span<const byte_type>) override { return single(); }

private:
  struct open_value {
    field_names* names;
    bool is_filled_next; ///< the next value is this one itself, and not one of its parts
  };

  field_names& next() {
    const auto [names, is_filled_next] = open_.back();
    return is_filled_next ? *names : names->parts.emplace_back();
  }
  bool single() {
    next();
    return true;
  }
  bool enter(field_names& value, bool is_filled_next) {
    open_.push_back({&value, is_filled_next});
    return true;
  }
  bool leave() {
    open_.pop_back();
    return true;
  }

  std::vector<open_value> open_;
};

} // namespace

field_names field_names_of(const caf::message& content) {
  field_names all;
  hanse::internal::each_value(content, [&all](caf::type_id_t, const auto* functions, const void* value) {
    field_namer namer{all.parts.emplace_back()};
    if (functions) (void)functions->save(namer, value); // the fields after a failure stay without names
    return true;
  });
  return all;
}

} // namespace hanse::test
