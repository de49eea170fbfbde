// See spread_command.hpp.
#include "hanse/cli/spread_command.hpp"

#include <ostream>

namespace hanse::app {
namespace {

using nlohmann::json;

void print_resharding_of(command_context& c, const json& e) {
  const auto stage = e.at("stage").get<std::string>();
  c.out << e.at("name").get<std::string>() << ": ";
  if (stage == "none") {
    c.out << "shares its keys with no other engine\n";
    return;
  }
  c.out << stage << ", from " << e.at("from").size() << " to " << e.at("to").size() << " engines\n";
  for (const auto& other : e.at("waits_for"))
    c.out << "  waits for " << other.get<std::string>()
          << (stage == "waiting" ? " to get the same change\n" : " to offer its keys\n");
  for (const auto& k : e.at("keys"))
    c.out << "  " << k.at("key").dump() << (k.at("has_two_objects") == true ? " has a second object at " : " is at ")
          << k.at("at").get<std::string>() << " and belongs to " << k.at("to").get<std::string>() << '\n';
  if (e.at("open_questions") != 0)
    c.out << "  has to pass on the answers to " << e.at("open_questions") << " durable calls\n";
  if (e.value("holds_messages", false))
    c.out << "  holds undelivered messages or dead letters, so `hanse engine delete` refuses\n";
}

void print_resharding(command_context& c, const json& answer) {
  for (const auto& e : answer.at("engines")) print_resharding_of(c, e);
  for (const auto& other : answer.at("elsewhere"))
    c.out << other.get<std::string>() << " does not run here; give the same command to its node\n";
  if (std::ranges::any_of(answer.at("engines"), [](const json& e) { return e.at("stage") != "none"; }))
    c.err << "hanse: back up the nodes of all these engines once the resharding has finished. Restoring an earlier "
             "backup would bring back objects that have moved\n";
}

} // namespace

void add_spread_command(CLI::App& engine, command_context& context) {
  using names = std::vector<std::string>;
  request_command spread(engine, context, "spread",
                         "Reshard: move keys between engines, or show how far they have moved",
                         "hanse engine spread --from one two --to one two three", "reshard",
                         {{"command", "engine_spread"}}, print_resharding, std::chrono::seconds{60});
  auto* shown = spread.add("ENGINE", "engine", "The name or identity of an engine of the node, to show its progress");
  auto* from =
      spread.add<names>("--from", "from", "The engines that have the keys: local names, NODE/ENGINE or identities");
  auto* to = spread.add<names>("--to", "to", "The engines that shall have the keys");
  spread.add<names>("--lost", "lost", "Engines of --from that are gone for good; their keys begin again")->needs(from);
  from->needs(to)->excludes(shown);
  to->needs(from);
}

} // namespace hanse::app
