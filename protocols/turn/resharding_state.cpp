// See internal/resharding_state.hpp.
#include "hanse/protocols/turn/internal/resharding_state.hpp"

#include "hanse/protocols/turn/object_message.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr auto resharding_fields = [](auto& s, const auto& f) {
  f(list_of(s.from, resharding_engines_max), list_of(s.to, resharding_engines_max),
    field(s.at, resharding_state::stage::finished), list_of(s.unfinished, 2 * resharding_engines_max),
    list_of(s.siblings, codec_tokens_max), s.earlier, list_of(s.lost, resharding_engines_max));
};

std::string key_transfer_row(std::string_view key) {
  return row_key(row_kind::resharding, "k").append(key);
}

std::string forwarded_call_row(const identity& asker, const question_id& call_id) {
  return row_key(row_kind::resharding, "q").append(as_text(asker.wire())) + sortable(call_id.conversation) +
         sortable(call_id.index);
}

expected<key_transfer> decode_key_transfer(std::string key, byte_view value) {
  key_transfer entry{std::move(key)};
  msgpack_reader in{value};
  read_array(in, field(entry.is, key_transfer::kind::detoured), entry.other);
  HANSE_CHECK(in.finish());
  return entry;
}

std::vector<identity> united(std::vector<identity> a, const std::vector<identity>& b) {
  a.insert(a.end(), b.begin(), b.end());
  std::ranges::sort(a);
  a.erase(std::unique(a.begin(), a.end()), a.end());
  return a;
}

} // namespace

digest resharding_state::name() const {
  return blake2b_256(encode_array(from, to));
}

std::vector<identity> resharding_state::others(const identity& self) const {
  auto all = united(from, to);
  std::erase_if(all, [&](const identity& engine) { return engine == self || is_lost(engine); });
  return all;
}

expected<resharding_state> next_resharding(const std::optional<resharding_state>& present, const identity& self,
                                           const key_change& requested) {
  resharding_state next{
      .from = united(requested.from, {}), .to = united(requested.to, {}), .lost = united(requested.lost, {})};
  const auto has_self = [&self](const std::vector<identity>& list) { return std::ranges::binary_search(list, self); };
  for (const auto* list : {&next.from, &next.to})
    if (list->empty() || list->size() > resharding_engines_max || std::ranges::count(*list, identity{}) > 0)
      return error{errc::bad_value, "each list has 1 to " + std::to_string(resharding_engines_max) + " engines"};
  if (next.from.size() != requested.from.size() || next.to.size() != requested.to.size())
    return error{errc::bad_value, "a list names an engine twice"};
  for (const auto& engine : next.lost)
    if (engine == self || std::ranges::count(next.from, engine) == 0 || std::ranges::count(next.to, engine) != 0)
      return error{errc::bad_value, to_short_string(engine) +
                                        " cannot be given up: a lost engine runs nowhere, has keys, and gets none"};
  if (!has_self(next.from) && !has_self(next.to)) return error{errc::bad_value, "the engine is in neither list"};
  next.unfinished = next.siblings = next.others(self);
  if (!present) return next;
  if (present->name() == next.name()) {
    auto same = *present;
    same.lost = united(same.lost, next.lost);
    std::erase_if(same.unfinished, [&same](const identity& engine) { return same.is_lost(engine); });
    return same;
  }
  const bool has_begun = present->at != resharding_state::stage::greeting;
  if (has_begun && present->at != resharding_state::stage::finished)
    return error{errc::stale, "keys are still moving for the last change; wait until that has finished"};
  const auto& owners = has_begun ? present->to : present->from;
  const bool is_first = present->siblings.empty() || (!has_begun && present->earlier == digest{});
  if (!is_first && owners != next.from && (has_self(owners) || has_self(next.from))) {
    std::string names;
    for (const auto& engine : owners) names += ' ' + to_string(engine);
    return error{errc::stale, "a change begins with the engines that have the keys now, which are" + names +
                                  "; name a lost one also as lost"};
  }
  if (!is_first) next.siblings = united(next.siblings, present->siblings);
  next.earlier = has_begun ? present->name() : present->earlier;
  return next;
}

expected<std::optional<resharding_state>> read_resharding(const turn_rows& rows) {
  HANSE_TRY(const auto stored, rows.get(row_key(row_kind::resharding, "s")));
  if (stored.empty()) return std::optional<resharding_state>{};
  resharding_state resharding;
  msgpack_reader in{stored};
  transfer(in, resharding, resharding_fields);
  HANSE_CHECK(in.finish());
  return std::optional{std::move(resharding)};
}

expected<unit> write_resharding(engine_state& state, const resharding_state& resharding) {
  msgpack_writer out;
  transfer(out, resharding, resharding_fields);
  return state.overwrite(row_key(row_kind::resharding, "s"), std::move(out).take());
}

expected<std::optional<key_transfer>> read_key_transfer(const turn_rows& rows, std::string_view key) {
  HANSE_TRY(const auto stored, rows.get(key_transfer_row(key)));
  if (stored.empty()) return std::optional<key_transfer>{};
  HANSE_TRY(auto entry, decode_key_transfer(std::string{key}, stored));
  return std::optional{std::move(entry)};
}

expected<std::vector<key_transfer>> scan_key_transfers(const turn_rows& rows, std::string_view from,
                                                       std::size_t limit) {
  const auto prefix = key_transfer_row({});
  HANSE_TRY(const auto stored, rows.scan(prefix, key_transfer_row(from), limit));
  std::vector<key_transfer> transfers;
  for (const auto& [row, value] : stored) {
    HANSE_TRY(transfers.emplace_back(), decode_key_transfer(row.substr(prefix.size()), value));
  }
  return transfers;
}

expected<unit> write_key_transfer(engine_state& state, const key_transfer& entry) {
  return state.overwrite(key_transfer_row(entry.key), encode_array(entry.is, entry.other));
}

expected<unit> erase_key_transfer(engine_state& state, std::string_view key) {
  return state.overwrite(key_transfer_row(key), {});
}

expected<std::optional<std::string>> key_of_forwarded_call(const turn_rows& rows, const identity& asker,
                                                           const question_id& call_id) {
  HANSE_TRY(const auto stored, rows.get(forwarded_call_row(asker, call_id)));
  if (stored.empty()) return std::optional<std::string>{};
  std::string key;
  msgpack_reader in{stored};
  read_array(in, field(key, object_key_size_max));
  HANSE_CHECK(in.finish());
  return std::optional{std::move(key)};
}

expected<std::size_t> count_forwarded_calls(const turn_rows& rows, std::size_t limit) {
  HANSE_TRY(const auto stored, rows.scan(row_key(row_kind::resharding, "q"), {}, limit));
  return stored.size();
}

expected<unit> note_forwarded_call(engine_state& state, const identity& asker, const question_id& call_id,
                                   std::string_view key) {
  return state.overwrite(forwarded_call_row(asker, call_id), encode_array(key));
}

expected<unit> forget_forwarded_call(engine_state& state, const identity& asker, const question_id& call_id) {
  return state.overwrite(forwarded_call_row(asker, call_id), {});
}

} // namespace hanse::internal
