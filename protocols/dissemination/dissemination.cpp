#include "hanse/protocols/dissemination/dissemination.hpp"

#include "hanse/protocols/dissemination/full_mesh.hpp"
#include "hanse/protocols/dissemination/plumtree.hpp"

#include <charconv>

namespace hanse {

namespace {

/// Ignores `queue_octets`. It has no effect, but domains that Hanse 0.1 founded may have it in their signed advert.
param_reader builtin_params(dissemination_params params) {
  params.erase("queue_octets");
  return param_reader{params};
}

expected<std::unique_ptr<dissemination>> make_full_mesh(const dissemination_context& context,
                                                        const dissemination_params& params) {
  HANSE_CHECK(builtin_params(params).finish());
  return std::unique_ptr<dissemination>{std::make_unique<full_mesh>(context)};
}

expected<std::unique_ptr<dissemination>> make_plumtree(const dissemination_context& context,
                                                       const dissemination_params& params) {
  plumtree_config config;
  auto in = builtin_params(params);
  in.number("active", 2, 64, config.overlay.active_max);
  in.number("passive", 4, 1024, config.overlay.passive_max);
  in.number("arwl", 1, 32, config.overlay.arwl);
  in.number("prwl", 1, 32, config.overlay.prwl);
  in.number("shuffle_ms", 1000, 3'600'000, config.overlay.shuffle_ms);
  in.number("ping_ms", 100, 600'000, config.overlay.ping_ms);
  in.number("optimisation_hops", 1, 1000, config.optimisation_hops);
  in.number("optimisation_payloads", 1, 1000, config.optimisation_payloads);
  HANSE_CHECK(in.finish());
  return std::unique_ptr<dissemination>{std::make_unique<plumtree>(context, config)};
}

} // namespace

dissemination_registry dissemination_registry::builtin() {
  dissemination_registry r;
  (void)r.add({"full-mesh", 1, 0}, make_full_mesh);
  (void)r.add({"plumtree", 1, 0}, make_plumtree);
  return r;
}

expected<std::unique_ptr<dissemination>> dissemination_registry::make(const std::string& name,
                                                                      const dissemination_context& context,
                                                                      const dissemination_params& params) const {
  const auto id = parse_protocol_id(name);
  if (!id) return error{errc::unsupported_protocol, name + ": " + id.error().detail};
  HANSE_TRY(const auto code, find(*id));
  auto made = (*code.factory)(context, params);
  if (!made) return error{made.code(), name + ": " + made.error().detail};
  return made;
}

expected<unit> dissemination_registry::check(const std::string& name, const dissemination_params& params) const {
  struct nobody final : payload_sink {
    payload_verdict offer(const identity&, const shared_bytes&, time_ms) override { return payload_verdict::unwanted; }
  } sink;
  seeded_random random{0};
  HANSE_CHECK(make(name, {identity{}, sink, random}, params));
  return ok();
}

std::uint64_t param_reader::read(const std::string& name, std::uint64_t min, std::uint64_t max,
                                 std::uint64_t otherwise) {
  const auto found = left_.extract(name);
  if (!found) return otherwise;
  const auto& text = found.mapped();
  std::uint64_t value = 0;
  const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (code == std::errc{} && end == text.data() + text.size() && value >= min && value <= max) return value;
  if (!error_)
    error_ =
        error{errc::bad_config, name + " is not a number from " + std::to_string(min) + " to " + std::to_string(max)};
  return otherwise;
}

expected<unit> param_reader::finish() {
  if (error_) return *error_;
  if (!left_.empty()) return error{errc::bad_config, "there is no parameter " + left_.begin()->first};
  return ok();
}

} // namespace hanse
