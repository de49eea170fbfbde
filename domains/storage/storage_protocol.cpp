#include "hanse/domains/storage/storage_protocol.hpp"

#include "hanse/domains/storage/block_exchange.hpp"
#include "hanse/protocols/dissemination/dissemination.hpp"

namespace hanse {

namespace {

expected<std::unique_ptr<storage_protocol>> make_blocks(const storage_context& context,
                                                        const protocol_parameters& parameters) {
  block_exchange_config c;
  c.domain = context.domain;
  param_reader in{parameters};
  auto lease_s = c.fetch_lease_ms / 1000;
  in.number("serve_trust_min", 0, 255, c.serve_trust_min);
  in.number("fetch_lease_s", 60, 400ull * 24 * 3600, lease_s);
  in.number("window_max", 1, 1024, c.window_max);
  in.number("search_rounds_max", 1, 16, c.search_rounds_max);
  HANSE_CHECK(in.finish());
  c.fetch_lease_ms = lease_s * 1000;
  c.window_initial = std::min(c.window_initial, c.window_max);
  return std::unique_ptr<storage_protocol>{
      std::make_unique<block_exchange>(context.store, context.key, context.random, c)};
}

} // namespace

storage_registry storage_registry::builtin() {
  storage_registry r;
  (void)r.add(blocks_protocol(), make_blocks);
  return r;
}

expected<std::unique_ptr<storage_protocol>> storage_registry::make(const protocol_id& id,
                                                                   const storage_context& context,
                                                                   const protocol_parameters& parameters) const {
  HANSE_TRY(const auto code, find(id));
  auto made = (*code.factory)(context, parameters);
  if (!made) return error{made.code(), id.name + "/" + std::to_string(id.major) + ": " + made.error().detail};
  return made;
}

expected<unit> storage_registry::check(const protocol_id& id, const protocol_parameters& parameters) const {
  memory_block_table table;
  HANSE_TRY(auto store, block_store::open(table));
  seeded_random random{0};
  const auto nobody = key_pair::generate(random); // any key will do, as the machine never runs
  HANSE_CHECK(make(id, {store, nobody, random, {}}, parameters));
  return ok();
}

} // namespace hanse
