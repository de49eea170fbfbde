// The table has two rows: "clock" with the record of the expiry_clock, and "began" with [first_version].
#include "hanse/actors/base/internal/node_age.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/internal/expiry_clock.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {

namespace {

constexpr std::string_view age_table = "age", age_clock_key = "clock", age_began_key = "began";

record age_record(std::string_view key, bytes value) {
  return {std::string{age_table}, to_bytes(key), std::move(value)};
}

} // namespace

expected<std::vector<record>> restore_age(node_core& core, std::uint64_t last_version, std::uint64_t version,
                                          bool is_copy) {
  auto& services = *core.services;
  HANSE_TRY(const auto stored, ask<std::vector<record>>(core, core.store, load_atom_v, std::string{age_table}));
  // Releases up to 0.9 have no record. The version of their advert is the time at which they signed it.
  services.expiry->resume_at(last_version, {services.now_ms(), services.uptime_ms()});
  for (const auto& r : stored) {
    if (as_text(r.key) == age_clock_key) {
      HANSE_CHECK(services.expiry->restore(r.value));
      continue;
    }
    msgpack_reader in{r.value};
    read_array(in, core.first_version);
    HANSE_CHECK(in.finish());
  }
  std::vector<record> changes;
  if (last_version == 0 || is_copy) {
    core.first_version = version;
    changes.push_back(age_record(age_began_key, encode_array(version)));
  }
  services.expiry->lead_ms({services.now_ms(), services.uptime_ms()});
  if (auto clock = services.expiry->take_record()) changes.push_back(age_record(age_clock_key, *std::move(clock)));
  services.store_expiry_clock = [store = caf::actor_cast<caf::weak_actor_ptr>(core.store)](bytes clock) {
    if (const auto alive = store.lock())
      compat::anon_send(caf::actor_cast<store_actor>(alive), write_atom_v,
                        std::vector{age_record(age_clock_key, std::move(clock))});
  };
  return changes;
}

} // namespace hanse::internal
