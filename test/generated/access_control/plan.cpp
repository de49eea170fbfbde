#include "generated/access_control/plan.hpp"

namespace outsiders {

plan::plan(std::uint64_t from_seed) : seed(from_seed) {
  hanse::seeded_random random{seed};
  is_member = one_in(random, 2);
  may_publish = is_member && one_in(random, 2);
  has_client = one_in(random, 3);
  lures = one_in(random, 2);
  restarts = one_in(random, 3);
  respawns = one_in(random, 5);
  engines = {{"hub", "host"}, {"far-hub", "friend"}};
  for (const auto* name : {"a", "b", "c"}) {
    auto& e = engines.emplace_back(engine_plan{name, one_in(random, 4) ? "friend" : "host"});
    e.has_rules = true;
    e.is_durable = one_in(random, 3);
    e.has_supervisors = one_in(random, 2);
    if (one_in(random, 2)) e.callers = any_of(random, {rule::members, rule::high_members, rule::listed});
    e.of_handlers = any_of(random, {rule::members, rule::high_members, rule::listed});
    for (const auto* handler : handler_names)
      if (one_in(random, 3)) e.ruled_handlers.insert(handler);
  }
  for (auto& e : engines) e.subscribes = one_in(random, 4);
  engines.at(random.below(engines.size())).serves_domain = true;
  for (std::size_t i = 0; i < action_count; ++i) actions.insert(i);
  has_defaults = one_in(random, 2);
  is_private = has_defaults && one_in(random, 2);
  for (auto& e : engines)
    if (has_defaults && e.has_rules && e.callers == rule::anybody && !one_in(random, 4)) e.callers = rule::none;
}

/// An engine without a rule is open to the members of a domain that it serves, and gets the events of all publishers.
bool plan::is_open_by_default(const engine_plan& e) const {
  return (is_member && e.serves_domain) || (may_publish && e.subscribes);
}

/// The rule of a handler opens that handler of an engine without a rule.
bool plan::is_closed(const engine_plan& e) const {
  if (e.callers != rule::none) return !admits(e.callers);
  return !is_open_by_default(e) && (e.ruled_handlers.empty() || !admits(e.of_handlers));
}

bool plan::is_closed(const engine_plan& e, const std::string& handler) const {
  if (is_closed(e) || handler == "quit") return true;
  if (e.ruled_handlers.contains(handler)) return !admits(e.of_handlers);
  return e.callers == rule::none && !is_open_by_default(e);
}

std::string plan::in_words() const {
  std::string text = !is_member ? "a stranger" : may_publish ? "a member that may publish" : "a member without rights";
  text = "  the outsider is " + text + (has_defaults ? ", whom no node has added" : "") +
         (is_private ? "; the domain is private" : "") + (restarts ? "; the host restarts" : "") +
         (respawns ? "; the operator spawns \"managed\" twice\n" : "\n");
  for (const auto& e : engines) {
    text += "  " + e.name + " at the " + e.node + (e.is_durable ? ", durable" : "") +
            (e.callers == rule::none ? ", without callers" : "") + (e.subscribes ? ", subscribed" : "") +
            (e.has_supervisors ? ", supervised" : "") + "; closed:";
    for (const auto* handler : handler_names)
      if (!is_closed(e) && is_closed(e, handler)) text += std::string{" "} + handler;
    text += is_closed(e) ? " all\n" : e.has_rules ? " quit\n" : " nothing\n";
  }
  return text;
}

} // namespace outsiders
