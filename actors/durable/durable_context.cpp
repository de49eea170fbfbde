// See ../durable.hpp.
#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/actors/durable.hpp"
#include "hanse/actors/durable/internal/children.hpp"
#include "hanse/actors/durable/internal/durable_engine.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/engine/bodies/body_loader.hpp"
#include "hanse/actors/engine/vote_shares.hpp"

namespace hanse {
namespace {

constexpr std::size_t values_per_page = 64;

template <class T>
T value_or_throw(expected<T> result) {
  if (!result) throw store_error{result.error()};
  return *std::move(result);
}

/// The store has a value without the array around it that a body has.
bytes as_body(bytes value) {
  if (!value.empty()) value.insert(value.begin(), std::byte{0x91});
  return value;
}

} // namespace

std::string numbered_key(std::string_view prefix, std::uint64_t number) {
  const auto digits = std::to_string(number);
  return std::string{prefix}.append(20 - digits.size(), '0').append(digits);
}

bool engine_store::load_whole(std::string_view key, byte_view body, const std::type_info& type,
                              const loader& load) const {
  internal::skipped_fields unknown;
  if (!internal::read_without_loss(body, load, &unknown)) return false;
  if (!unknown.paths.empty() || !unknown.can_be_kept)
    engine_->notes.partly_read.insert_or_assign(std::string{key}, std::pair{std::type_index{type}, std::move(unknown)});
  return true;
}

void engine_store::load_part(std::string_view key, byte_view body, const std::type_info& type,
                             const loader& load) const {
  if (const auto done = internal::read_body(body, 1, load); !done)
    throw store_error{
        {errc::schema_mismatch, "the stored value of \"" + std::string{key} +
                                    "\" does not fit the type that reads it: " + to_string(done.error())}};
  engine_->notes.partly_read.insert_or_assign(std::string{key},
                                              std::pair{std::type_index{type}, internal::skipped_fields{{}, false}});
}

/// A value of another type replaces all that is stored.
void engine_store::note_writing_type(std::string_view key, const std::type_info& type) const {
  auto& partly_read = engine_->notes.partly_read;
  if (const auto known = partly_read.find(key); known != partly_read.end() && known->second.first != type)
    partly_read.erase(known);
}

bytes engine_store::read(std::string_view key) const {
  return as_body(value_or_throw(engine_->machine()->get(key)));
}

engine_store::page engine_store::read_page(std::string_view prefix, std::string_view from) const {
  page values;
  const auto machine = engine_->machine();
  const auto* rows = value_or_throw(machine->rows());
  for (auto& [key, value] : value_or_throw(internal::scan_values(*rows, prefix, from, values_per_page)))
    values.emplace_back(std::move(key), as_body(std::move(value)));
  return values;
}

void engine_store::write(std::string_view key, const expected<bytes>& body) const {
  if (!body) throw store_error{{body.code(), "the value of \"" + std::string{key} + "\": " + body.error().detail}};
  expected<bytes> value = to_bytes(byte_view{*body}.subspan(1));
  const auto& partly_read = engine_->notes.partly_read;
  if (const auto known = partly_read.find(key); known != partly_read.end()) {
    const auto stored = value_or_throw(engine_->machine()->get(key));
    value = internal::with_unknown_fields(*std::move(value), stored, known->second.second);
  }
  if (!value)
    throw store_error{{value.code(), "the stored value of \"" + std::string{key} + "\": " + value.error().detail +
                                         "; run the version that has written it, or erase the key first"}};
  value_or_throw(engine_->machine()->put(key, *std::move(value)));
}

/// Writes a value. If it is too large, the collectors in it keep only their members' shares.
void engine_store::write_fitted(std::string_view key, const std::function<expected<bytes>()>& encode) const {
  const auto whole = encode();
  const bool is_too_large = whole ? whole->size() - 1 > store_value_size_max : whole.code() == errc::too_long;
  if (!is_too_large) return write(key, whole);
  internal::scarce_room scarce{store_value_size_max};
  write(key, encode());
  for (const auto& member : scarce.left_out)
    engine_->warn("vote_not_stored", "the collector \"" + std::string{key} + "\" is full, and the votes of " +
                                         to_short_string(member) + " exceed that member's share");
}

void engine_store::erase(std::string_view key) const {
  value_or_throw(engine_->machine()->put(key, {}));
  note_writing_type(key, typeid(void));
}

durable_context::durable_context(internal::durable_parts parts)
    : engine_context(std::move(parts.context)), engine_(std::move(parts.engine)), handlers_(parts.handlers) {
  is_durable_ = true;
}

/// Encodes a message of the engine to itself.
bytes durable_context::own_body(const std::string& what, const caf::message& message) const {
  auto body = value_or_throw(internal::for_handler(encode_message(message), message.types(), handlers_));
  if (const auto fits = decode_message(handlers_, body); !fits)
    throw store_error{{fits.code(), what + ": " + fits.error().detail}};
  return body;
}

void durable_context::start_timer(std::string_view name, std::chrono::milliseconds delay,
                                  const caf::message& message) const {
  const auto body = own_body("the timer \"" + std::string{name} + '"', message);
  if (auto* watcher = internal::engine_watcher::current) watcher->sets_timer(self(), body);
  value_or_throw(
      engine_->machine()->set_timer(name, delay.count() > 0 ? static_cast<time_ms>(delay.count()) : 0, body));
}

void durable_context::set_notice(const caf::message& message) const {
  const auto body = own_body("the message for on_given_up", message);
  value_or_throw(engine_->machine()->on_dead_letter(body));
}

std::vector<given_up_message> durable_context::given_up(std::uint64_t after) const {
  const auto machine = engine_->machine();
  return value_or_throw(internal::scan_dead_letters(*value_or_throw(machine->rows()), after, values_per_page));
}

void durable_context::send_again(std::uint64_t number) const {
  value_or_throw(engine_->machine()->take_dead_letter(number, true));
}

void durable_context::drop_given_up(std::uint64_t number) const {
  value_or_throw(engine_->machine()->take_dead_letter(number, false));
}

void durable_context::erase_child(const identity& child) const {
  value_or_throw(internal::erase_child(*engine_, core_, self(), child));
}

void durable_context::cancel_timer(std::string_view name) const {
  value_or_throw(engine_->machine()->cancel_timer(name));
}

} // namespace hanse
