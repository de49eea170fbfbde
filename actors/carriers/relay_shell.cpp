#include "hanse/actors/carriers/relay_shell.hpp"

namespace hanse {

const protocol_id& relay_protocol() {
  static const protocol_id id{std::string{relay_protocol_name}, 1, 0};
  return id;
}

expected<unit> relay_shell::configure_node(node_options& options, node_tuning&) {
  for (auto& address : relay_addresses(options_.through)) options.advertise_too.push_back(std::move(address));
  return ok();
}

expected<transport_listener> relay_shell::listen(const transport_address&) {
  return error{errc::bad_config, R"(nothing listens on a relay; name it in "relay": {"through": […]})"};
}

expected<unit> relay_shell::start_with_node() {
  const auto& core = host().core();
  const auto& limits = core.services->capacity();
  machine_.emplace(*core.key, options_.config, core.services->random(), limits.relayed_messages, limits.nodes);
  for (const auto& node : options_.through)
    compat::send(host().self(), core.router, keep_link_atom_v, node, std::string{});
  return ok();
}

/// Our adverts go along until the recipient has acknowledged them.
void relay_shell::carry(parcel p) {
  if (!open_.has_room({})) return host().give_back(std::move(p), {errc::queue_full, "relayed messages under way"});
  const auto adverts = blake2b_256(encode_adverts(p.adverts));
  const auto told = told_.find(p.to);
  const bool tells =
      told == told_.end() || told->second.first != adverts || host().now() >= told->second.second + relay_tell_again_ms;
  if (!tells) p.adverts.clear();
  const auto life_ms = time_left(p.expires_ms);
  auto wrapped =
      machine_->send(p.to, p.relays, std::exchange(p.payload, {}), host().now(), life_ms, std::exchange(p.adverts, {}));
  if (!wrapped) return host().give_back(std::move(p), wrapped.error());
  host().core().services->counters.bundles_sent.inc();
  pass_to(*std::move(wrapped), {}, life_ms, [this, p = std::move(p), adverts, tells](const error& why) mutable {
    if (why != errc::none) {
      told_.erase(p.to);
      return host().give_back(std::move(p), why);
    }
    if (told_.size() >= relay_told_max) told_.clear();
    if (tells) told_[p.to] = {adverts, host().now()};
  });
}

expected<unit> relay_shell::on_node_message(const inbound& in) {
  auto request = in.message;
  request.body = {};
  const auto respond = [this, request](const error& why) { host().respond(request, why); };
  std::vector<relay_effect> effects;
  machine_->receive(in.peer, in.message.body.view(), host().now(), effects);
  for (auto& effect : effects) {
    if (auto* next = std::get_if<peer_message>(&effect)) {
      if (!open_.has_room(in.peer, 1, host().core().services->account_of(in.peer).established))
        return error{errc::queue_full, "relayed messages under way"};
      host().core().services->counters.relayed.inc();
      pass_to(std::move(*next), in.peer, std::min(time_left(request.expires_ms()), relay_patience_ms), respond);
    } else if (auto* here = std::get_if<relay_deliver>(&effect)) {
      host().deliver({.content = std::move(here->content), .bringer = in.peer, .charge = in.credit, .then = respond});
    } else {
      const auto& why = std::get<relay_refused>(effect).why;
      host().core().services->counters.drop(why.code);
      host().core().services->log(log_level::info, "relay_refused",
                                  {{"from", to_short_string(in.peer)}, {"reason", to_string(why)}});
      respond(why);
    }
  }
  return ok();
}

std::uint32_t relay_shell::time_left(time_ms expires_ms) const {
  const auto now = host().now();
  return expires_ms > now ? static_cast<std::uint32_t>(std::min<time_ms>(expires_ms - now, ttl_max_ms)) : 1;
}

/// An error names the relay that has refused the message.
void relay_shell::pass_to(peer_message next, const identity& from, std::uint32_t ttl_ms,
                          std::function<void(const error&)> then) {
  open_.restore(from);
  host().ask(next.to, std::move(next.body), ttl_ms, [this, from, to = next.to, then = std::move(then)](error why) {
    open_.give_back(from);
    if (why == errc::link_closed) why.code = errc::unreachable;
    if (why != errc::none && !why.detail.starts_with("relay "))
      why.detail = "relay " + to_short_string(to) + ": " + why.detail;
    then(why);
  });
}

} // namespace hanse
