// See spread_command.hpp.
#include "hanse/cli/spread_command.hpp"

#include "hanse/control/requests/engines.hpp"
#include "hanse/text/json/json_document.hpp"

#include <ostream>

namespace hanse::app {
namespace {

void print_resharding_of(command_context& c, const resharding_report& e) {
  c.out << e.name << ": ";
  if (e.stage == "none") {
    c.out << "shares its keys with no other engine\n";
    return;
  }
  c.out << e.stage << ", from " << e.from.size() << " to " << e.to.size() << " engines\n";
  for (const auto& other : e.waits_for)
    c.out << "  waits for " << to_string(other)
          << (e.stage == "waiting" ? " to get the same change\n" : " to offer its keys\n");
  for (const auto& k : e.keys)
    c.out << "  " << to_line(k.key) << (k.has_two_objects ? " has a second object at " : " is at ") << to_string(k.at)
          << " and belongs to " << to_string(k.to) << '\n';
  if (e.open_questions != 0) c.out << "  has to pass on the answers to " << e.open_questions << " durable calls\n";
  if (e.holds_messages) c.out << "  holds undelivered messages or dead letters, so `hanse engine delete` refuses\n";
}

void print_resharding(command_context& c, const engine_spread_request::reply& answer) {
  for (const auto& e : answer.engines) print_resharding_of(c, e);
  for (const auto& other : answer.elsewhere)
    c.out << to_string(other) << " does not run here; give the same command to its node\n";
  if (std::ranges::any_of(answer.engines, [](const auto& e) { return e.stage != "none"; }))
    c.err << "hanse: back up the nodes of all these engines once the resharding has finished. Restoring an earlier "
             "backup would bring back objects that have moved\n";
}

} // namespace

void add_spread_command(CLI::App& engine, command_context& context) {
  auto [spread, r] = add_question<engine_spread_request>(
      engine, context, "spread", "Reshard: move keys between engines, or show how far they have moved",
      "hanse engine spread --from one two --to one two three", "reshard", print_resharding, std::chrono::seconds{60});
  auto* shown =
      spread.add_option("ENGINE", r.engine, "The name or identity of an engine of the node, to show its progress");
  auto* from =
      spread.add_option("--from", r.from, "The engines that have the keys: local names, NODE/ENGINE or identities");
  auto* to = spread.add_option("--to", r.to, "The engines that shall have the keys");
  spread.add_option("--lost", r.lost, "Engines of --from that are gone for good; their keys begin again")->needs(from);
  from->needs(to)->excludes(shown);
  to->needs(from);
}

} // namespace hanse::app
