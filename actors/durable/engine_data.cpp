// See ../engine_data.hpp, and restore_engine_data in ../engine_copies.hpp.
#include "hanse/actors/engine_data.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/durable/internal/copies.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_keys.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/engine_copies.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/protocols/routing/idempotency_table.hpp"
#include "hanse/protocols/routing/internal/value_write.hpp"
#include "hanse/protocols/turn/internal/dead_letter_rows.hpp"
#include "hanse/protocols/turn/internal/unhandled_events.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse {
namespace {

using internal::engine_rows;
using internal::row_kind;

constexpr std::size_t rows_per_export_read = 16; ///< each may have a megabyte
constexpr std::size_t erased_rows_per_commit = 256;

expected<engine_rows> committed_rows(node& n, const identity& engine) {
  HANSE_TRY(auto disk, n.core()->durable->disk());
  return engine_rows{std::move(disk), engine};
}

expected<engine_rows> resting_rows(node& n, const identity& engine) {
  auto& engines = *n.core()->durable;
  if (engines.is_open(engine))
    return error{errc::permission_denied, "the engine " + to_short_string(engine) + " runs here; stop it first"};
  if (const auto closed = engines.find(engine)) {
    HANSE_CHECK(internal::drain(*n.core(), *closed));
    HANSE_CHECK(engines.write_and_wait(*n.core(), {})); // a stale copy notes why it has stopped
  }
  return committed_rows(n, engine);
}

/// Erases all rows but the one that has the key `kept` in the store.
expected<unit> erase_rows(node& n, const identity& engine, const bytes& kept) {
  HANSE_TRY(const auto rows, resting_rows(n, engine));
  HANSE_TRY(const auto weak, n.core()->durable->disk());
  const auto disk = weak.lock();
  if (!disk) return error{errc::cancelled, "the node has stopped"};
  const auto end = rows.record_of("\xff", {}).key;
  for (auto from = rows.record_of({}, {}).key;;) {
    HANSE_TRY(auto found, disk->scan_keys(internal::state_table, from, end, erased_rows_per_commit));
    if (found.empty()) return ok();
    from = std::max(from, found.back().key);
    from.emplace_back();
    std::erase_if(found, [&kept](const record& r) { return r.key == kept; });
    for (auto& r : found) r.value.clear();
    HANSE_CHECK(n.core()->durable->write_and_wait(*n.core(), std::move(found)));
  }
}

/// Recognises the writes to a domain's values that this node has performed, but whose engine has stopped before it
/// learned of that.
class performed_writes {
public:
  performed_writes(node& n, const identity& engine) : node_(n), engine_(engine) {}

  expected<bool> has(std::string_view key, const bytes& row) {
    if (!key.starts_with(internal::row_key(row_kind::unsent))) return false;
    const auto message = decode_envelope(shared_bytes::copy_of(row));
    if (!message || message->protocol != internal::value_write_protocol()) return false;
    const auto& domain = message->destination;
    if (!last_numbers_.contains(domain)) {
      HANSE_TRY(last_numbers_[domain], last_number_in(domain));
    }
    return !internal::rising_number::is_later(message->id, last_numbers_[domain]);
  }

private:
  expected<std::uint64_t> last_number_in(const identity& domain) {
    const auto parts = node_.parts();
    if (parts.code() == errc::already_exists) return std::uint64_t{0}; // the program runs the node's domains itself
    if (!parts) return parts.error();
    const auto& core = *node_.core();
    HANSE_TRY(const auto last,
              internal::ask<std::uint64_t>(core, parts->domains->handle(), load_atom_v, domain, engine_));
    HANSE_CHECK(core.durable->write_and_wait(core, {})); // or else a crash could lose a write that was left out
    return last;
  }

  node& node_;
  identity engine_;
  std::map<identity, std::uint64_t> last_numbers_; ///< by domain
};

} // namespace

expected<std::vector<stored_engine>> stored_engines(node& n) {
  HANSE_TRY(const auto disk, n.core()->durable->disk());
  HANSE_TRY(const auto ids, internal::engines_with_rows(disk));
  std::vector<stored_engine> engines;
  for (const auto& id : ids) {
    HANSE_TRY(const auto row, engine_rows(disk, id).get(internal::row_key(row_kind::header)));
    HANSE_TRY(const auto header, internal::decode_engine_header(row));
    engines.push_back({id, header.used_bytes, n.core()->durable->is_open(id)});
  }
  return engines;
}

expected<std::vector<stored_value>> stored_values(node& n, const identity& engine, std::string_view prefix,
                                                  std::string_view from, std::size_t limit) {
  HANSE_TRY(const auto rows, committed_rows(n, engine));
  return internal::scan_values(rows, prefix, from, limit);
}

expected<std::vector<set_aside_message>> set_aside_messages(node& n, const identity& engine) {
  HANSE_TRY(const auto rows, committed_rows(n, engine));
  HANSE_TRY(const auto stored, rows.scan(internal::row_key(row_kind::set_aside)));
  std::map<std::uint64_t, set_aside_message> by_number;
  for (const auto& [key, value] : stored) {
    HANSE_TRY(const auto row, internal::decode_set_aside_row(value));
    by_number[row.count] = {row.at_ms, row.source, std::string{as_text(row.reason)}, to_bytes(row.body), row.number};
  }
  std::vector<set_aside_message> messages;
  for (auto& [number, m] : by_number) messages.push_back(std::move(m));
  HANSE_TRY(const auto records, internal::scan_unhandled_events(rows));
  for (const auto& r : records) messages.push_back({r.at_ms, r.publisher, sentence_about(r), {}, r.number, r.count});
  return messages;
}

expected<std::vector<identity>> stored_children(node& n, const identity& engine) {
  HANSE_TRY(const auto rows, committed_rows(n, engine));
  HANSE_TRY(const auto spawned, rows.scan(internal::row_key(row_kind::child)));
  std::vector<identity> children;
  for (const auto& row : spawned) {
    HANSE_TRY(const auto child, identity::decode_unchecked(as_byte_view(row.first).subspan(1)));
    HANSE_TRY(const auto its_rows, committed_rows(n, child));
    if (const auto first = its_rows.scan({}, {}, 1); !first || !first->empty()) children.push_back(child);
  }
  return children;
}

/// The rows have the form of a durable engine's keys, which is what earlier releases accept.
expected<std::vector<key_value_write>> read_idempotency_keys(node& n, const identity& engine) {
  const auto& core = *n.core();
  HANSE_TRY(auto records, internal::ask<std::vector<record>>(core, core.router, get_idempotency_keys_atom_v, engine));
  std::vector<key_value_write> rows;
  for (auto& r : records)
    rows.push_back({to_bytes(internal::row_key(row_kind::idempotency, as_text(r.key))), std::move(r.value)});
  return rows;
}

expected<unit> write_idempotency_keys(node& n, const identity& engine, std::vector<key_value_write> rows) {
  std::vector<record> records;
  for (auto& [key, value] : rows) {
    if (!value || !as_text(key).starts_with(internal::row_key(row_kind::idempotency)))
      return error{errc::bad_value, "a row is not one that read_idempotency_keys has returned"};
    records.push_back({std::string{idempotency_records}, to_bytes(as_text(key).substr(1)), *std::move(value)});
  }
  const auto& core = *n.core();
  HANSE_CHECK(internal::ask<unit>(core, core.router, adopt_idempotency_keys_atom_v, engine, std::move(records)));
  return internal::ask<unit>(core, core.store, write_atom_v, std::vector<record>{}); // after the router's records
}

expected<std::vector<key_value_write>> read_engine_data(node& n, const identity& engine, byte_view after,
                                                        std::size_t bytes_max) {
  HANSE_TRY(const auto rows, resting_rows(n, engine));
  std::vector<key_value_write> page;
  std::size_t size = 0;
  performed_writes performed{n, engine};
  for (auto from = std::string{as_text(after)} + '\0';;) {
    HANSE_TRY(auto found, rows.scan({}, from, rows_per_export_read));
    if (found.empty()) return page;
    for (auto& [key, value] : found) {
      HANSE_TRY(const auto is_performed, performed.has(key, value));
      if (is_performed) continue;
      size += key.size() + value.size();
      if (size > bytes_max && !page.empty()) return page;
      page.push_back({to_bytes(key), std::move(value)});
    }
    from = found.back().first + '\0';
  }
}

expected<unit> write_engine_data(node& n, const identity& engine, std::vector<key_value_write> rows) {
  HANSE_TRY(const auto resting, resting_rows(n, engine));
  HANSE_TRY(const auto counted, resting.get(internal::row_key(row_kind::generation)));
  std::optional<bytes> brought; // data that has never moved has no such row
  if (counted.empty() && std::ranges::any_of(rows, [](const auto& r) { return r.value.has_value(); }))
    brought.emplace();
  std::vector<record> records;
  for (auto& [key, value] : rows) {
    if (!internal::is_row_key(as_text(key)))
      return error{errc::bad_value, "a row is not one that read_engine_data has returned"};
    if (as_text(key) == internal::row_key(row_kind::generation) && value)
      brought = std::move(value);
    else
      records.push_back(resting.record_of(as_text(key), std::move(value).value_or(bytes{})));
  }
  if (brought) {
    HANSE_TRY(records.emplace_back(), internal::record_of_arrival(*n.core(), engine, *brought));
  }
  return n.core()->durable->write_and_wait(*n.core(), std::move(records));
}

expected<unit> erase_engine_data(node& n, const identity& engine) {
  HANSE_CHECK(erase_rows(n, engine, {}));
  return n.core()->durable->write_and_wait(*n.core(),
                                           {{std::string{internal::own_key_table}, to_bytes(engine.wire()), {}}});
}

expected<unit> restore_engine_data(node& n, const identity& engine, std::vector<key_value_write> rows, bool is_first) {
  if (is_first) {
    HANSE_CHECK(resting_rows(n, engine));
    HANSE_TRY(const auto stopped, internal::record_of_restore(*n.core(), engine));
    HANSE_CHECK(n.core()->durable->write_and_wait(*n.core(), {stopped}));
    HANSE_CHECK(erase_rows(n, engine, stopped.key));
  }
  std::erase_if(rows, [](const auto& r) { return as_text(r.key) == internal::row_key(row_kind::generation); });
  return write_engine_data(n, engine, std::move(rows));
}

} // namespace hanse
