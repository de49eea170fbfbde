// Creates, joins and opens domains, for a node and for an engine's context.
#include "hanse/actors/base/internal/turn_scope.hpp"
#include "hanse/actors/caf_private/message_hold.hpp"
#include "hanse/actors/parts/internal/operation.hpp"
#include "hanse/domains/config/invitation.hpp"

#include <algorithm>

namespace hanse {

namespace internal {

void begin_operation(const std::shared_ptr<part_owner>& parts, std::function<void(const error&)> fail,
                     std::function<void(const operation&)> step) {
  if (internal::current_turn()) // it must not act before the turn has committed
    return internal::run_when_committed(
        [parts, fail = std::move(fail), step = std::move(step)] { begin_operation(parts, fail, step); });
  const auto explain = [parts, fail = std::move(fail)](const error& why) {
    fail(parts->has_stopped() ? error{errc::cancelled, "the node has stopped"} : why);
  };
  parts->when_running([parts, explain, step = std::move(step)](const expected<unit>& running) {
    if (!running) return explain(running.error());
    const auto& runner = parts->actors().operations;
    const operation op{caf::actor_cast<caf::event_based_actor*>(runner), parts, explain,
                       parts->core().services->now_ms()};
    run_in(caf::actor_cast<caf::strong_actor_ptr>(runner), [op, step] { step(op); });
  });
}

void operation::retry(std::uint32_t timeout_ms, const error& why, std::function<void()> again) const {
  const auto waited_ms = core().services->now_ms() - began_ms;
  if (waited_ms >= timeout_ms) return fail(why);
  self->run_delayed(std::chrono::milliseconds{std::clamp<time_ms>(waited_ms / 8, 5, 100)}, std::move(again));
}

void await_members(const operation& op, const identity& domain, std::size_t members, std::uint32_t timeout_ms,
                   const std::function<void()>& then) {
  const auto wait = [op, domain, members, timeout_ms, then](const std::string& state) {
    op.retry(timeout_ms, {errc::timed_out, state}, [=] { await_members(op, domain, members, timeout_ms, then); });
  };
  const auto check_blocks = [=](std::size_t known) {
    op.ask<block_report>(op.actors().blocks, std::tuple{list_atom_v}, [=](const block_report& all) {
      const auto d = std::ranges::find(all.domains, domain, &block_domain_report::domain);
      if (d != all.domains.end() && (d->members >= known || d->why.code != errc::none)) return then();
      wait("the node's blocks do not know all members yet");
    });
  };
  op.ask<std::vector<domain_report>>(op.actors().domains, std::tuple{list_summaries_atom_v}, [=](const auto& all) {
    const auto r = std::ranges::find(all, domain, &domain_report::domain);
    if (r == all.end() || (r->role != domain_role::member && r->role != domain_role::joining))
      return op.fail(r != all.end() && r->why.code != errc::none
                         ? r->why
                         : error{errc::not_found, "this node is not in that domain"});
    if (r->role == domain_role::joining) return wait("no introducer has admitted this node yet; it keeps asking");
    if (!r->lacks.empty()) return wait("this node is admitted, but still lacks " + r->lacks);
    if (r->level == level_none || r->members < members)
      return wait("this node knows " + std::to_string(r->members) + " of " + std::to_string(members) + " members");
    const auto heir = std::ranges::find(all, r->heir, &domain_report::domain);
    const auto in_topics = (heir == all.end() ? r : heir)->members; // topics go on among the members of an heir
    op.ask<std::uint64_t>(op.actors().topics, std::tuple{count_members_atom_v, domain},
                          [=, known = r->members](auto seen) {
                            if (seen < in_topics) return wait("the node's topics do not know all members yet");
                            check_blocks(known);
                          });
  });
}

} // namespace internal

namespace {

using internal::operation;
using opened_domain = std::function<void(std::shared_ptr<const internal::domain_state>)>;
using entrance = std::function<void(const operation&, const opened_domain&)>;

/// Continues with the summary of a domain, and the advert if it has one.
void look_up_domain(const operation& op, const identity& domain,
                    const std::function<void(const domain_report&, const signed_domain_advert*)>& then) {
  op.ask<std::vector<domain_report>>(op.actors().domains, std::tuple{list_summaries_atom_v}, [=](const auto& all) {
    const auto r = std::ranges::find(all, domain, &domain_report::domain);
    const auto summary = r == all.end() ? domain_report{} : *r;
    op.ask<std::vector<bytes>>(op.actors().domains, std::tuple{get_advert_atom_v, domain}, [=](const auto& wires) {
      if (wires.empty()) return then(summary, nullptr);
      const auto advert = decode_domain_advert(wires.front());
      if (!advert) return op.fail(advert.error());
      then(summary, &*advert);
    });
  });
}

void open_when_ready(const operation& op, const identity& domain, std::uint32_t timeout_ms, const opened_domain& done) {
  internal::await_members(op, domain, 1, timeout_ms, [=] {
    look_up_domain(op, domain, [=](const domain_report& summary, const signed_domain_advert* advert) {
      if (!advert) return op.fail({errc::not_found, "this node is not in that domain"});
      op.ask<enrolment>(op.actors().domains, std::tuple{get_enrolment_atom_v, domain}, [=](const enrolment& now) {
        const auto ticket = text_to_join({now.advert, now.keys, now.moved_introducers});
        done(std::make_shared<internal::domain_state>(
            internal::domain_state{op.parts, domain, now.advert.value.name, ticket, summary.origin()}));
      });
    });
  });
}

/// Enters with the key in `options`, or else with `other_keys`.
void enter_and_open(const operation& op, const signed_domain_advert& advert, const join_options& options,
                    const psk_list& other_keys, const opened_domain& done) {
  enrolment wanted{advert, other_keys, {}, options.instance, options.psk.empty()};
  if (!options.psk.empty()) {
    const auto is_printable = [](char c) { return c >= '!' && c <= '~'; };
    auto keys = parse_psk_text(as_byte_view(options.psk));
    if (!keys || !std::ranges::all_of(options.psk, is_printable))
      return op.fail({errc::bad_value, "a pre-shared key has 16 to 256 printable ASCII characters, no blanks, and no # "
                                       "at its start; `hanse domain psk` makes one"});
    wanted.keys = *std::move(keys);
  }
  auto adverts = introducer_adverts(wanted, op.core().services->self);
  const auto open = [=] {
    op.ask<void>(op.core().store, std::tuple{write_atom_v, std::vector<record>{}}, // waits until the entry is durable
                 [=] { open_when_ready(op, wanted.advert.value.domain, options.timeout_ms, done); });
  };
  auto entering = op; // if another operation has begun to join meanwhile, this one waits for the same admission
  entering.fail = [op, open](const error& why) { why == errc::already_exists ? open() : op.fail(why); };
  op.ask<std::uint64_t>(op.core().router, std::tuple{learn_atom_v, identity{}, std::move(adverts)},
                        [=](auto) { entering.ask<void>(op.actors().domains, std::tuple{enter_atom_v, wanted}, open); });
}

key_pair owner_key_of(const node_core& core, const std::string& name) {
  return core.derive_key("hanse-domain-owner-v1", name);
}

/// The key is derived, so invitations stay valid if a node without a `data_dir` creates its domain again.
pre_shared_key generated_psk_of(const node_core& core, const std::string& name) {
  const auto secret = core.key->with_seed([](auto seed) { return mac_key::derive("hanse-domain-psk-v1", seed); });
  return generated_psk(mac(secret, {as_byte_view(name)}));
}

/// Whether `config` names this node as an introducer at other addresses than it has now.
bool has_moved(const domain_config& config, const signed_node_advert& self) {
  const auto named = std::ranges::find(config.introducers, self.value.node, &introducer::node);
  if (named == config.introducers.end()) return false;
  const auto then = decode_node_advert(named->advert);
  return !then || then->value.addresses != self.value.addresses;
}

entrance creating(std::string name, create_options options) {
  return [name = std::move(name), options = std::move(options)](const operation& op, const opened_domain& done) {
    if (options.is_open && !options.psk.empty())
      return op.fail({errc::bad_value, "an open domain has no pre-shared key; give only one of the two"});
    const auto owner = owner_key_of(op.core(), name);
    look_up_domain(op, owner.identity(), [=](const domain_report& summary, const signed_domain_advert* known) {
      const auto role = summary.role;
      const auto& self = op.core().advert;
      auto config = known ? known->value : domain_config{};
      config.domain = owner.identity();
      if (!known) config.name = name;
      if (!known) config.introducers = {make_introducer(self)};
      if (has_moved(config, self))
        *std::ranges::find(config.introducers, self.value.node, &introducer::node) = make_introducer(self);
      if (!options.psk.empty()) config.auth = auth_mechanism::psk;
      if (options.is_open) config.auth = auth_mechanism::none;
      if (options.remove_silent_s != 0)
        config.stack.membership.parameters[remove_silent_parameter] = std::to_string(options.remove_silent_s);
      if (const auto silence = remove_silent_ms(config.stack); !silence) return op.fail(silence.error());
      const bool is_new_version = !known || config != known->value;
      if (is_new_version) config.version = internal::rising_number::after(config.version, op.core().services->now_ms());
      if (auto fine = check(config); !fine) return op.fail({fine.code(), "the domain's " + fine.error().detail});
      const auto advert = is_new_version ? sign(config, owner) : *known;
      const auto generated =
          config.auth == auth_mechanism::psk ? psk_list{generated_psk_of(op.core(), name)} : psk_list{};
      if (role != domain_role::member || !options.psk.empty() || (options.is_open && summary.has_key))
        return enter_and_open(op, advert, {options.psk}, generated, done);
      const auto open = [=] { open_when_ready(op, owner.identity(), operation_timeout_ms, done); };
      if (!is_new_version) return open();
      op.ask<void>(op.actors().domains, std::tuple{publish_atom_v, std::vector<bytes>{advert.wire}}, open);
    });
  };
}

entrance joining(std::string ticket, join_options options) {
  return [ticket = std::move(ticket), options = std::move(options)](const operation& op, const opened_domain& done) {
    const auto invited = parse_invitation(ticket);
    if (!invited) return op.fail(invited.error());
    if (!invited->moved_introducers.empty())
      compat::anon_send(op.core().router, learn_atom_v, identity{}, invited->moved_introducers);
    const auto given = std::make_shared<const signed_domain_advert>(invited->advert);
    look_up_domain(op, given->value.domain, [=](const domain_report& summary, const signed_domain_advert* known) {
      const auto role = summary.role;
      const bool has_newer_advert = !known || known->value.version < given->value.version;
      const auto open = [=] { open_when_ready(op, given->value.domain, options.timeout_ms, done); };
      const auto enter = [=, advert = has_newer_advert ? *given : *known] {
        if (advert.value.auth == auth_mechanism::psk || given->value.auth == auth_mechanism::none)
          return enter_and_open(op, advert, options, invited->keys, done);
        enter_and_open(op, advert, {{}, options.instance, options.timeout_ms}, {}, done); // the owner has opened it
      };
      if (role == domain_role::leaving)
        return op.retry(options.timeout_ms, {errc::timed_out, "this node is still leaving the domain; join again"},
                        [=] { joining(ticket, options)(op, done); });
      if (role == domain_role::joining && has_newer_advert) // begin again, because the introducers may have moved
        return op.ask<void>(op.actors().domains, std::tuple{leave_atom_v, given->value.domain}, enter);
      if (role == domain_role::joining && options.psk.empty()) return open();
      if (role != domain_role::member || !options.psk.empty()) return enter();
      const auto stay = [=] { invited->keys.empty() ? open() : enter(); }; // an invitation may have a rotated key
      if (!has_newer_advert) return stay();
      op.ask<void>(op.actors().domains, std::tuple{publish_atom_v, std::vector<bytes>{given->wire}}, stay);
    });
  };
}

entrance opening(std::string name) {
  return [name = std::move(name)](const operation& op, const opened_domain& done) {
    op.ask<std::vector<domain_report>>(op.actors().domains, std::tuple{list_summaries_atom_v}, [=](const auto& all) {
      const auto has_passed_on = [&all](const domain_report& r) {
        const auto heir = std::ranges::find(all, r.heir, &domain_report::domain);
        return heir != all.end() && (heir->lacks.empty() || r.role != domain_role::member);
      };
      std::vector<identity> found;
      for (const auto& r : all)
        if ((r.role == domain_role::member || r.role == domain_role::joining) &&
            ((r.name == name && !has_passed_on(r)) || to_string(r.domain) == name))
          found.push_back(r.domain);
      for (const auto& r : all) // a program goes on in the successor, whatever that is called
        if (has_passed_on(r) && r.name == name && std::ranges::find(found, r.heir) == found.end())
          found.push_back(r.heir);
      for (const auto& r : all) // but not before this node has all that the successor has inherited
        if (!has_passed_on(r) && r.name == name && r.role == domain_role::member)
          std::erase(found, r.heir ? r.heir : r.successor);
      if (found.empty())
        return op.fail({errc::not_found, "this node is in no domain called " + name + "; create or join it"});
      if (found.size() > 1)
        return op.fail({errc::bad_value, "several domains are called " + name + "; give the identity"});
      open_when_ready(op, found.front(), operation_timeout_ms, done);
    });
  };
}

template <class Mode>
auto enter_domain(const Mode& mode, const node_core& core, const entrance& how) {
  (void)core.check_whole("a domain"); // this logs why the operation fails
  return internal::perform<basic_domain<Mode>>(
      mode, internal::parts_of(core), [mode, how](const operation& op, const auto& done) {
        how(op, [mode, done](auto state) { done(basic_domain<Mode>{std::move(state), mode}); });
      });
}

/// Opens a domain for an engine that is starting. The engine's handlers wait until one of its callbacks has run.
class engine_opening : public std::enable_shared_from_this<engine_opening> {
public:
  engine_opening(caf::local_actor& self, const node_core& core, std::shared_ptr<void> hold, entrance how, bool may_wait)
      : self_(self.ctrl()), parts_(internal::parts_of(core)), hold_(std::move(hold)), how_(std::move(how)),
        may_wait_(may_wait) {}

  pending<async_domain> begin() {
    const auto step = [how = how_, mode = non_blocking{self_}](const operation& op, const auto& done) {
      how(op, [mode, done](auto state) { done(async_domain{std::move(state), mode}); });
    };
    const auto tell = [opening = shared_from_this(), self = self_.lock()](expected<async_domain> done) {
      auto action = caf::make_action([opening, done = std::move(done)]() mutable { opening->finish(std::move(done)); });
      compat::deliver(self, nullptr, caf::make_message_id(caf::message_priority::high), // so it passes the hold
                      caf::make_message(std::move(action)), nullptr);
    };
    internal::begin_operation<async_domain>(parts_, step, tell);
    return pending<async_domain>{later_};
  }

private:
  /// Repeats `how` until it succeeds, or the engine has ended.
  static entrance repeating(const entrance& how, const caf::weak_actor_ptr& engine) {
    return [how, engine](const operation& op, const opened_domain& done) {
      auto attempt = op;
      attempt.began_ms = op.core().services->now_ms();
      attempt.fail = [=](const error& why) {
        const auto alive = engine.lock();
        if (!alive || compat::has_ended(alive) || op.parts->has_stopped()) return op.fail(why);
        op.self->run_delayed(std::chrono::seconds{1}, [=] { repeating(how, engine)(op, done); });
      };
      how(attempt, done);
    };
  }

  /// Runs in the engine. A task, or an engine without a callback for errors, expects its domain, and waits for it.
  void finish(expected<async_domain> done) {
    const bool is_unexpected = !done && (!later_->on_error || (later_->is_awaited && may_wait_));
    const bool waits = is_unexpected && later_->on_value && std::exchange(may_wait_, false) && !parts_->has_stopped();
    if (is_unexpected) {
      const auto* advice = waits ? "; until the node is in the domain, an engine that has asked for it handles no "
                                   "messages, unless it gives `then` a callback for errors"
                                 : "";
      parts_->core().services->log(log_level::warning, "operation_failed",
                                   {{"reason", to_string(done.error()) + advice}});
    }
    if (waits) {
      how_ = repeating(how_, self_);
      begin();
      return;
    }
    internal::message_hold::end(*self_.lock()->get(), hold_);
    static_cast<void>(later_->finish(std::move(done))); // an error that nobody takes is logged above
  }

  const caf::weak_actor_ptr self_;
  const std::shared_ptr<internal::part_owner> parts_;
  const std::shared_ptr<pending<async_domain>::state> later_ = std::make_shared<pending<async_domain>::state>();
  std::shared_ptr<void> hold_;
  entrance how_;
  bool may_wait_;
};

/// `may_wait`: the domain may come later, without a further step of the engine.
pending<async_domain> enter_for_engine(caf::local_actor* self, const node_core& core, const entrance& how,
                                       bool may_wait) {
  auto hold = internal::message_hold::begin(*self);
  if (!hold) return enter_domain(non_blocking{self->ctrl()}, core, how);
  (void)core.check_whole("a domain"); // this logs why the operation fails
  return std::make_shared<engine_opening>(*self, core, std::move(hold), how, may_wait)->begin();
}

} // namespace

expected<domain_handle> node::create_domain(const std::string& name, const create_options& options) {
  return enter_domain(blocking{}, *core_, creating(name, options));
}

expected<domain_handle> node::join(const std::string& ticket, const join_options& options) {
  return enter_domain(blocking{}, *core_, joining(ticket, options));
}

expected<domain_handle> node::domain(const std::string& name) {
  return enter_domain(blocking{}, *core_, opening(name));
}

key_pair node::owner_key(const std::string& name) const {
  return owner_key_of(*core_, name);
}

expected<node_parts> node::parts() {
  HANSE_CHECK(core_->check_whole("a domain"));
  return parts_->run();
}

pending<async_domain> engine_context::create_domain(caf::local_actor* self, const std::string& name,
                                                    const create_options& options) const {
  return enter_for_engine(self, *core_, creating(name, options), false);
}

pending<async_domain> engine_context::join(caf::local_actor* self, const std::string& ticket,
                                           const join_options& options) const {
  return enter_for_engine(self, *core_, joining(ticket, options), false);
}

pending<async_domain> engine_context::domain(caf::local_actor* self, const std::string& name) const {
  return enter_for_engine(self, *core_, opening(name), true);
}

pending<async_domain> engine_context::create_domain(const std::string& name, const create_options& options) const {
  return create_domain(&internal::running_engine("create_domain"), name, options);
}

pending<async_domain> engine_context::join(const std::string& ticket, const join_options& options) const {
  return join(&internal::running_engine("join"), ticket, options);
}

pending<async_domain> engine_context::domain(const std::string& name) const {
  return domain(&internal::running_engine("domain"), name);
}

} // namespace hanse
