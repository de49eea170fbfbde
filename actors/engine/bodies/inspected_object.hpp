// Some of CAF's own types hold values that mean nothing in another program: type ids, and the ends of streams. This
// recognises them while such an object is written or read.
#pragma once

#include <caf/type_id.hpp>

#include <optional>
#include <string_view>
#include <vector>

namespace hanse::internal {

struct inspected_object {
  caf::type_id_t type = caf::invalid_type_id;
  std::string_view name = {};
  std::string_view field = {}; ///< that is inspected now

  /// CAF puts an optional or a variant that is not a field into an object with one field. Returns whether this is such
  /// an object, given that its first field is an optional or a variant with this name.
  bool wraps(std::string_view first_field) const noexcept {
    return first_field == "value" && (name == "anonymous" || name.contains('<'));
  }

  /// A typed_stream has the name that the program gave it.
  bool holds_stream_end() const noexcept {
    return (field == "source" || field == "sink") && name.find("stream") != name.npos;
  }
};

/// The objects that are open, from the outermost to the innermost. Most arguments have only one level, which takes no
/// allocation.
template <class Object>
class object_stack {
public:
  bool empty() const noexcept { return !outermost_; }
  std::size_t size() const noexcept { return outermost_ ? 1 + inner_.size() : 0; }
  const Object& operator[](std::size_t i) const { return i == 0 ? *outermost_ : inner_[i - 1]; }
  const Object& back() const { return inner_.empty() ? *outermost_ : inner_.back(); }
  Object& back() { return inner_.empty() ? *outermost_ : inner_.back(); }

  template <class... Arguments>
  Object& emplace_back(Arguments&&... xs) {
    return outermost_ ? inner_.emplace_back(std::forward<Arguments>(xs)...)
                      : outermost_.emplace(std::forward<Arguments>(xs)...);
  }
  void pop_back() { inner_.empty() ? outermost_.reset() : inner_.pop_back(); }

private:
  std::optional<Object> outermost_;
  std::vector<Object> inner_;
};

enum class type_role { none, of_message, of_error, of_stream };

/// What a 16-bit number in the current field of the innermost object is the type id of.
template <class Object>
type_role type_id_role(const object_stack<Object>& objects) {
  if (objects.empty()) return type_role::none;
  const inspected_object& in = objects.back();
  if (in.type == caf::type_id_v<caf::message>) return in.field == "types" ? type_role::of_message : type_role::none;
  if (in.field == "category" && objects.size() > 1 && objects[objects.size() - 2].type == caf::type_id_v<caf::error>)
    return type_role::of_error;
  if (in.field == "type" && (in.name == "caf::stream" || in.name == "caf::async::batch")) return type_role::of_stream;
  return type_role::none;
}

} // namespace hanse::internal
