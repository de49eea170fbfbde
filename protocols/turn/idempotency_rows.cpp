// See internal/idempotency_rows.hpp.
#include "hanse/protocols/turn/internal/idempotency_rows.hpp"

#include "hanse/protocols/turn/internal/kept_messages.hpp"
#include "hanse/protocols/turn/internal/object_rows.hpp"
#include "hanse/protocols/turn/object_message.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr std::uint64_t idempotency_bytes_min = 64 << 20; ///< under a small quota
constexpr std::size_t idempotency_overhead_bytes = 384;   ///< about what the rows of a key take beside its answer
/// Keys get their grace period only while all of them take less than this. More: an engine takes longer to start. It
/// is below the least share of a node, so old keys never keep a new one out.
constexpr std::uint64_t idempotency_grace_bytes = 16 << 20;
constexpr std::size_t idempotency_page_size = 256;
constexpr std::size_t old_page_bytes = 256 * 1024;
constexpr std::size_t idempotency_name_size = identity::size_bytes + 8;
constexpr std::size_t waiting_repetitions_max = 1024; ///< later ones are in doubt
constexpr time_ms idempotency_sweep_ms = 60'000;
constexpr std::string_view by_expiry = "\xfe", by_object = "\xfd", large_answers = "\xfb";

struct moving_record {
  byte_view name, value;
  std::optional<identity> node;
};

bytes moving_form_of(std::string_view name, const idempotency_record& record, const std::optional<identity>& node) {
  return encode_array(as_byte_view(name), encode_idempotency_record(record), node);
}

std::string name_of_key(const envelope& request) {
  return std::string{as_text(request.source.wire())} + sortable(request.idempotency_key());
}

std::string name_in_index(const std::string& row) {
  return row.substr(row.size() - std::min(row.size(), idempotency_name_size));
}

std::string expiry_row(time_ms forget_ms, std::string_view name) {
  return row_key(row_kind::index, by_expiry, sortable(forget_ms), name);
}

std::string large_answer_row(std::string_view name) {
  return row_key(row_kind::index, large_answers, name);
}

bool stands_for_large_answer(const idempotency_record& r) {
  return r.end.body == answer_too_large().body;
}

std::string keys_of_object(std::string_view object) {
  return row_key(row_kind::index, by_object, object) + '\0';
}

const idempotency_table::outcome& no_answer_yet() {
  static const idempotency_table::outcome doubt{
      message_kind::fault,
      shared_bytes{hanse::encode(fault_of({errc::in_doubt, "the engine has taken the request, but has no answer"}))}};
  return doubt;
}

bool lacks_answer(const idempotency_record& r) {
  return r.end.kind == message_kind::ask || r.end.body == no_answer_yet().body;
}

expected<unit> for_each_key_row(const turn_rows& rows, const std::string& prefix,
                                const std::function<expected<unit>(const std::string&, bytes&)>& visit,
                                std::size_t page_size = idempotency_page_size) {
  for (std::string from;;) {
    HANSE_TRY(auto page, rows.scan(prefix, from, page_size));
    if (page.empty()) return ok();
    for (auto& [row, value] : page) HANSE_CHECK(visit(row, value));
    from = page.back().first + '\0';
  }
}

} // namespace

idempotency_rows::idempotency_rows(turn_rows& rows, const identity& engine, std::uint64_t quota_bytes)
    : rows_(rows), engine_(engine), bytes_max_(std::max(quota_bytes / 4, idempotency_bytes_min)),
      large_answers_(static_cast<std::size_t>(bytes_max_)) {}

// --- rows ---

std::string idempotency_rows::record_row(std::string_view name) const {
  const auto caller = name.substr(0, identity::size_bytes);
  return row_key(row_kind::idempotency, caller, as_text(engine_.wire()), name.substr(caller.size()));
}

expected<std::optional<idempotency_rows::entry>> idempotency_rows::read(std::string_view name) const {
  HANSE_TRY(const auto stored, rows_.get(record_row(name)));
  if (stored.empty()) return std::optional<entry>{};
  entry e;
  HANSE_TRY(e.record, decode_idempotency_record(stored));
  HANSE_TRY(const auto index, rows_.get(expiry_row(e.record.forget_ms, name)));
  msgpack_reader in{index};
  read_array(in, e.node, field(e.object, object_key_size_max));
  HANSE_CHECK(in.finish());
  return std::optional{std::move(e)};
}

void idempotency_rows::charge(const entry& e, std::int64_t sign) {
  const auto size = idempotency_overhead_bytes + e.record.end.body.size() + (e.object ? 2 * e.object->size() : 0);
  const auto growth = static_cast<std::uint64_t>(sign) * size;
  const auto node = e.node.value_or(identity{});
  bytes_ += growth;
  if ((bytes_by_node_[node] += growth) == 0) bytes_by_node_.erase(node);
}

expected<std::size_t> idempotency_rows::large_answer_size(std::string_view name, const entry& e) const {
  if (!stands_for_large_answer(e.record)) return std::size_t{0};
  return rows_.size_of(large_answer_row(name));
}

expected<unit> idempotency_rows::write_answer(const std::string& name, entry e, const idempotency_table::outcome& end) {
  const bool is_large = end.body.size() > idempotent_answer_max;
  e.record.end = is_large ? answer_too_large() : end;
  HANSE_CHECK(write(name, e));
  if (!is_large) return ok();
  auto whole = encode_idempotency_record({e.record.request, e.record.forget_ms, end});
  if (large_answers_.take(e.node.value_or(identity{}), whole.size()))
    rows_.next[large_answer_row(name)] = std::move(whole);
  return ok();
}

expected<idempotency_table::outcome> idempotency_rows::read_answer(std::string_view name, const entry& e) const {
  if (!stands_for_large_answer(e.record)) return e.record.end;
  HANSE_TRY(const auto stored, rows_.get(large_answer_row(name)));
  if (stored.empty()) return e.record.end;
  HANSE_TRY(const auto whole, decode_idempotency_record(stored));
  return whole.request == e.record.request ? whole.end : e.record.end;
}

expected<unit> idempotency_rows::write(const std::string& name, const std::optional<entry>& next) {
  HANSE_TRY(const auto earlier, read(name));
  if (earlier) {
    HANSE_TRY(const auto large_size, large_answer_size(name, *earlier));
    if (large_size != 0) {
      large_answers_.give_back(earlier->node.value_or(identity{}), large_size);
      if (next && stands_for_large_answer(next->record))
        large_answers_.restore(next->node.value_or(identity{}), large_size);
      else
        rows_.next[large_answer_row(name)] = {};
    }
    charge(*earlier, -1);
    rows_.next[expiry_row(earlier->record.forget_ms, name)] = {};
    if (earlier->object) rows_.next[keys_of_object(*earlier->object) + name] = {};
  }
  rows_.next[record_row(name)] = next ? encode_idempotency_record(next->record) : bytes{};
  if (!next) return ok();
  charge(*next, +1);
  rows_.next[expiry_row(next->record.forget_ms, name)] = encode_array(next->node, next->object);
  if (next->object) rows_.next[keys_of_object(*next->object) + name] = encode_array();
  return ok();
}

expected<unit> idempotency_rows::load() {
  const auto complete = [this](const std::string& row, bytes& value) -> expected<unit> {
    if (row.size() != 1 + identity::size_bytes + idempotency_name_size) return errc::bad_value;
    const auto name = row.substr(1, identity::size_bytes) + row.substr(row.size() - 8);
    HANSE_TRY(const auto record, decode_idempotency_record(value));
    HANSE_TRY(const auto index, rows_.get(expiry_row(record.forget_ms, name)));
    if (const entry bare; index.empty())
      rows_.next[expiry_row(record.forget_ms, name)] = encode_array(bare.node, bare.object);
    if (row == record_row(name)) return ok();
    rows_.next[row] = {};
    rows_.next[record_row(name)] = std::move(value);
    return ok();
  };
  // A node of 0.6 erases a record without its index.
  std::set<std::string> unanswered;
  const auto count = [&](const std::string& row, bytes&) -> expected<unit> {
    const auto name = name_in_index(row);
    HANSE_TRY(const auto e, read(name));
    if (e && !e->node && e->record.end.kind == message_kind::ask) unanswered.insert(name);
    if (e && row == expiry_row(e->record.forget_ms, name))
      charge(*e, +1);
    else
      rows_.next[row] = {};
    return ok();
  };
  // A node of 0.9 erases a record without its large answer.
  const auto count_answer = [this](const std::string& row, bytes& value) -> expected<unit> {
    HANSE_TRY(const auto e, read(name_in_index(row)));
    if (e && stands_for_large_answer(e->record))
      large_answers_.restore(e->node.value_or(identity{}), value.size());
    else
      rows_.next[row] = {};
    return ok();
  };
  HANSE_CHECK(for_each_key_row(rows_, row_key(row_kind::idempotency), complete));
  HANSE_CHECK(for_each_key_row(rows_, row_key(row_kind::index, by_expiry), count));
  HANSE_CHECK(for_each_key_row(rows_, row_key(row_kind::index, large_answers), count_answer, 8));
  return unanswered.empty() ? ok() : note_old_runs(std::move(unanswered));
}

/// Hanse 0.6 has not noted whether the requests with these keys have run. Each one may have, unless it waits for a
/// turn.
expected<unit> idempotency_rows::note_old_runs(std::set<std::string> names) {
  std::map<std::string, std::string> promised_by;
  const auto find_request = [&](const std::string& row, bytes& value) -> expected<unit> {
    const auto of_object = parse_object_row(row);
    const bool is_promise = of_object && of_object->part == object_part::promise;
    if (!is_promise && !is_row_of_waiting_message(row)) return ok();
    HANSE_TRY(const auto kept, read_kept_message(rows_, row, value));
    if (is_promise && kept.in.message.idempotency_key()) promised_by[name_of_key(kept.in.message)] = of_object->key;
    if (!is_promise) names.erase(name_of_key(kept.in.message));
    return ok();
  };
  for (const auto kind : {row_kind::object, row_kind::ordered, row_kind::skipped})
    HANSE_CHECK(for_each_key_row(rows_, row_key(kind), find_request));
  for (const auto& name : names) {
    HANSE_TRY(auto e, read(name));
    if (!e) continue;
    e->record.end = no_answer_yet();
    if (promised_by.contains(name)) e->object = promised_by[name];
    HANSE_CHECK(write(name, e));
  }
  return ok();
}

// --- requests ---

expected<idempotency_rows::verdict> idempotency_rows::check(const inbound& request, time_ms now) {
  const auto name = name_of_key(request.message);
  HANSE_CHECK(sweep(now));
  HANSE_TRY(const auto known, read(name));
  if (!known || known->record.forget_ms + idempotency_grace_ms <= now) {
    if (known) HANSE_CHECK(forget(name));
    const auto& from = request.sender_node; // none if the engine has stored the request
    const auto held = bytes_by_node_.find(request.peer);
    if ((request.was_kept && !from.node) ||
        fits_share(bytes_max_, bytes_, held == bytes_by_node_.end() ? 0 : held->second, idempotency_overhead_bytes,
                   !from.node || from.established))
      return verdict{true};
    return error{errc::queue_full,
                 "the idempotency keys of this node fill their share at the engine; each stays for an "
                 "hour, so wait, or raise store_quota_bytes"};
  }
  HANSE_CHECK(check_same_request(known->record.request, request.message));
  if (!lacks_answer(known->record)) {
    HANSE_TRY(auto end, read_answer(name, *known));
    return verdict{false, std::move(end)};
  }
  if (request.was_kept && known->record.end.kind == message_kind::ask) return verdict{true};
  const auto open = request.was_kept ? open_.end() : open_.find(name);
  auto* repetitions = open == open_.end() ? nullptr : &open->second.begin()->second.repetitions;
  if (!repetitions || repetitions->size() >= waiting_repetitions_max) return verdict{false, no_answer_yet()};
  repetitions->push_back(request.message.id);
  return verdict{};
}

expected<idempotency_rows::entry> idempotency_rows::read_or_make(const inbound& request, time_ms now) const {
  HANSE_TRY(auto known, read(name_of_key(request.message)));
  if (known) return *std::move(known);
  return entry{{digest_of_request(request.message), now + idempotency_ms, {message_kind::ask, {}}},
               request.peer ? std::optional{request.peer} : std::nullopt};
}

/// Only the first engine is sure to see the answer to a request that may be forwarded.
expected<unit> idempotency_rows::note_waiting(const inbound& request, time_ms now) {
  if (request.was_kept) return ok();
  HANSE_TRY(const auto e, read_or_make(request, now));
  reopen(request.message);
  return write(name_of_key(request.message), e);
}

expected<unit> idempotency_rows::note_run(const inbound& request, const std::optional<std::string>& object,
                                          time_ms now) {
  const auto name = name_of_key(request.message);
  HANSE_TRY(auto e, read_or_make(request, now));
  e.record.end = no_answer_yet();
  e.object = object;
  reopen(request.message);
  open_[name][request.message.id].has_run = true;
  return write(name, e);
}

void idempotency_rows::reopen(const envelope& request) {
  if (request.idempotency_key() && names_.try_emplace({request.source, request.id}, name_of_key(request)).second)
    open_[name_of_key(request)].try_emplace(request.id);
}

void idempotency_rows::close_all() {
  open_.clear();
  names_.clear();
}

expected<std::optional<std::vector<message_id>>> idempotency_rows::answered(const envelope& answer) {
  const auto found = names_.find({answer.destination, answer.in_reply_to});
  if (found == names_.end() || is_working_notice(answer)) return std::optional<std::vector<message_id>>{};
  const auto name = std::move(names_.extract(found).mapped());
  auto& all = open_[name];
  auto request = std::move(all.extract(answer.in_reply_to).mapped());
  if (all.empty()) open_.erase(name);
  HANSE_TRY(auto e, read(name));
  if (const auto end = outcome_to_remember(answer); e && end && lacks_answer(e->record)) {
    HANSE_CHECK(write_answer(name, *e, *end));
  } else if (e && !end && (request.has_run || e->record.end.kind == message_kind::ask)) {
    HANSE_CHECK(write(name, std::nullopt));
  }
  return std::optional{std::move(request.repetitions)};
}

// --- forgetting ---

expected<unit> idempotency_rows::forget(const std::string& name) {
  if (const auto open = open_.extract(name)) {
    HANSE_TRY(const auto caller, identity::decode_unchecked(as_byte_view(name).first(identity::size_bytes)));
    for (const auto& [id, request] : open.mapped()) names_.erase({caller, id});
  }
  return write(name, std::nullopt);
}

bool idempotency_rows::has_space_for_grace() const {
  return bytes_ + large_answers_.used() <= idempotency_grace_bytes;
}

/// One call erases a page, so that no turn waits for long.
expected<unit> idempotency_rows::sweep(time_ms now) {
  if (gave_grace_ && !has_space_for_grace()) sweep_ms_ = 0;
  if (bytes_ == 0 || now < sweep_ms_) return ok();
  gave_grace_ = has_space_for_grace();
  const auto until = gave_grace_ ? now - std::min(now, idempotency_grace_ms) : now;
  HANSE_TRY(const auto oldest, rows_.scan(row_key(row_kind::index, by_expiry), {}, 16 * idempotency_page_size));
  for (const auto& [row, value] : oldest) {
    if (row >= expiry_row(until + 1, {})) {
      sweep_ms_ = now + idempotency_sweep_ms;
      break;
    }
    HANSE_CHECK(forget(name_in_index(row)));
  }
  return ok();
}

expected<unit> idempotency_rows::drop(const identity& node) {
  const auto drop_if_held = [&](const std::string& row, bytes&) -> expected<unit> {
    const auto name = name_in_index(row);
    HANSE_TRY(const auto e, read(name));
    return e && e->node == node && !open_.contains(name) ? write(name, std::nullopt) : ok();
  };
  return bytes_by_node_.contains(node) ? for_each_key_row(rows_, row_key(row_kind::index, by_expiry), drop_if_held)
                                       : ok();
}

// --- objects that move ---

expected<std::optional<std::string>> idempotency_rows::next_object(std::string_view from) const {
  const auto prefix = row_key(row_kind::index, by_object);
  HANSE_TRY(const auto next, rows_.scan(prefix, row_key(row_kind::index, by_object, from), 1));
  if (next.empty()) return std::optional<std::string>{};
  const auto rest = next.front().first.substr(prefix.size());
  return std::optional{rest.substr(0, rest.find('\0'))};
}

/// This engine keeps a copy of the records, because callers may still repeat their requests here.
expected<bytes> idempotency_rows::hand_over(std::string_view object) {
  bytes records;
  while (records.empty()) {
    HANSE_TRY(const auto page, rows_.scan(keys_of_object(object), {}, idempotency_page_size));
    if (page.empty()) break;
    for (const auto& [row, value] : page) {
      const auto name = name_in_index(row);
      HANSE_TRY(const auto e, read(name));
      if (e) append(records, moving_form_of(name, e->record, e->node));
      rows_.turn[row] = {};
    }
  }
  return records;
}

expected<unit> idempotency_rows::for_each_old_page(const std::function<void(byte_view)>& take) const {
  if (!bytes_by_node_.contains({})) return ok();
  bytes records;
  const auto add = [&](const std::string& row, bytes&) -> expected<unit> {
    const auto name = name_in_index(row);
    HANSE_TRY(const auto e, read(name));
    if (!e || e->node) return ok();
    append(records, moving_form_of(name, e->record, std::nullopt));
    if (records.size() >= old_page_bytes) take(std::exchange(records, {}));
    return ok();
  };
  HANSE_CHECK(for_each_key_row(rows_, row_key(row_kind::index, by_expiry), add));
  if (!records.empty()) take(records);
  return ok();
}

expected<unit> idempotency_rows::adopt(const std::optional<std::string>& object, byte_view records, time_ms behind_ms,
                                       time_ms now) {
  msgpack_reader in{records, SIZE_MAX};
  std::set<std::string> in_doubt; // for their sender, but Hanse 0.6 may have passed them on to wait here
  while (!in.rest().empty()) {
    moving_record r;
    read_array(in, field(r.name, idempotency_name_size), field(r.value, 2 * idempotent_answer_max), r.node);
    if (!in.good() || r.name.size() != idempotency_name_size) return errc::bad_value;
    const std::string name{as_text(r.name)};
    HANSE_TRY(auto record, decode_idempotency_record(r.value));
    record.forget_ms = std::min(record.forget_ms + behind_ms, now + idempotency_ms);
    HANSE_TRY(const auto own, read(name));
    if (!own && !object && record.end.body == no_answer_yet().body) {
      record.end = {message_kind::ask, {}};
      in_doubt.insert(name);
    }
    if (own && own->record.request != record.request) continue; // so a repetition is refused
    if (own && (!lacks_answer(own->record) || record.end.kind == message_kind::ask)) record.end = own->record.end;
    HANSE_CHECK(write(name, entry{std::move(record), r.node, object || !own ? object : own->object}));
  }
  return in_doubt.empty() ? ok() : note_old_runs(std::move(in_doubt));
}

} // namespace hanse::internal
