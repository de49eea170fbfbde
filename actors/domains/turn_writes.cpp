// Performs the writes that durable engines of this node have committed (protocols/routing/internal/value_write.hpp).
//
// No write waits here. One that is not possible yet is refused with `queue_full`, and its engine repeats it. The store
// has the number of each engine's last write in each domain, so the writes keep their order, and a repetition has no
// effect. When an engine moves, `read_engine_data` leaves out its writes up to that number.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/domains/domain_shell.hpp"
#include "hanse/protocols/routing/internal/value_write.hpp"
#include "hanse/protocols/turn/turn_ready.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse {

namespace {

constexpr std::string_view turn_writers_table = "domain-writers"; ///< [number], by domain and engine
constexpr time_ms turn_writers_sweep_ms = 3'600'000;

/// How long a write is repeated at a node that is not in its domain. An engine that has moved may be about to join.
constexpr time_ms turn_write_grace_ms = 30'000;

bytes turn_writer_name(const identity& domain, const identity& engine) {
  auto name = to_bytes(domain.wire());
  append(name, engine.wire());
  return name;
}

} // namespace

/// Answers only when the write and its number are durable, because the engine then forgets the write.
void domain_shell::take_turn_write(const inbound& in) {
  const auto& self = core_->services->self;
  if (in.peer != self || in.message.kind != message_kind::ask || in.position.number == 0)
    return core_->services->refuse("domain_body_refused", in.peer, errc::permission_denied);
  const auto tell_engine = [this](post outcome) {
    compat::send(self_, core_->router, std::vector<post>{std::move(outcome)});
  };
  auto changes = apply_turn_write(in);
  if (!changes) return tell_engine(refusal_of(self, in.message, changes.error()));
  const auto done = reply_to(self, in.message, shared_bytes{internal::encode_array()});
  compat::request(self_, core_->store, caf::infinite, write_atom_v, *std::move(changes)) // after the value's records
      .then([tell_engine, done] { tell_engine(done); }, [](const caf::error&) {});       // the store stops the node
}

/// Returns the records that remember the write. A refused write is not remembered, so its repetition is refused again.
expected<std::vector<record>> domain_shell::apply_turn_write(const inbound& in) {
  HANSE_TRY(const auto wanted, internal::decode_value_write(in.message.body.view()));
  const auto domain = node().present_of(wanted.domain);
  load_turn_writers();
  if (!knows_turn_writers_ || !started_) return error{errc::queue_full, "the node is starting"};
  forget_idle_turn_writers();

  const auto name = turn_writer_name(wanted.domain, in.message.source);
  auto& writer = turn_writers_[name];
  writer.seen_ms = now();
  const auto screened = screen_number(message_kind::ask, in.position, writer.last_number);
  if (screened == errc::replayed) return std::vector<record>{};
  if (screened) return error{errc::queue_full, "an earlier write of the engine comes first"};
  if (const auto membership = readable(domain); membership.code() == errc::not_found) {
    if (!writer.outside_since_ms) writer.outside_since_ms = now();
    if (now() >= *writer.outside_since_ms + turn_write_grace_ms) return membership.error();
    return error{errc::queue_full, membership.error().detail};
  }
  writer.outside_since_ms.reset();
  if (must_wait(domain)) return error{errc::queue_full, "this node may not write in that domain yet"};

  const auto done = change_value(domain, {wanted.key, wanted.value});
  // The engine would repeat a write after `table_full`, although only the domain's owner can free space.
  if (done.code() == errc::table_full) return error{errc::constraint, done.error().detail};
  if (!done) return done.error();
  writer.last_number = in.position.number;
  return std::vector<record>{record{std::string{turn_writers_table}, name, internal::encode_array(writer.last_number)}};
}

/// Error: `in_doubt` until the numbers are loaded.
expected<std::uint64_t> domain_shell::last_turn_write(const identity& domain, const identity& engine) {
  load_turn_writers();
  if (!knows_turn_writers_) return error{errc::in_doubt, "the node is still reading its disk; try again"};
  const auto writer = turn_writers_.find(turn_writer_name(domain, engine));
  return writer == turn_writers_.end() ? std::uint64_t{0} : writer->second.last_number;
}

/// Most nodes have no such writers, so the first write begins to load them.
void domain_shell::load_turn_writers() {
  if (std::exchange(has_asked_for_turn_writers_, true)) return;
  compat::request(self_, core_->store, caf::infinite, load_atom_v, std::string{turn_writers_table})
      .then(
          [this](const std::vector<record>& stored) {
            for (const auto& r : stored) {
              msgpack_reader in{r.value};
              std::uint64_t number = 0;
              internal::read_array(in, number);
              if (in.finish()) turn_writers_[r.key] = {number, internal::rising_number::time_of(number) / 1000, {}};
            }
            knows_turn_writers_ = true;
          },
          [this](const caf::error& why) {
            core_->services->log(log_level::error, "not_restored", {{"reason", to_string(to_hanse(why))}});
            has_asked_for_turn_writers_ = false;
          });
}

/// Forgets the engines that can no longer repeat a write.
void domain_shell::forget_idle_turn_writers() {
  if (now() < turn_writers_swept_ms_ + turn_writers_sweep_ms) return;
  turn_writers_swept_ms_ = now();
  std::vector<record> erased;
  std::erase_if(turn_writers_, [&](const auto& entry) {
    const bool is_idle = entry.second.seen_ms + durable_memory_ms < now();
    if (is_idle) erased.push_back({std::string{turn_writers_table}, entry.first, {}});
    return is_idle;
  });
  if (!erased.empty()) compat::anon_send(core_->store, write_atom_v, std::move(erased));
}

} // namespace hanse
