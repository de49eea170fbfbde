#include "hanse/cli/mirror_command.hpp"

#include "hanse/cli/passphrase.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/requests/backups.hpp"
#include "hanse/domains/content/capability_text.hpp"
#include "hanse/node/mirror/mirror_recovery.hpp"
#include "hanse/text/quoting.hpp"

namespace hanse::app {
namespace {

struct mirror_command_options {
  std::string node; ///< its configuration or its directory
  bool is_forced = false;
};

expected<std::pair<node_config, key_pair>> load_stopped_node(const std::string& given) {
  const auto place = given.empty() ? default_node_directory() : std::filesystem::path{given};
  std::error_code ignored;
  HANSE_TRY(auto config,
            load_node_config(std::filesystem::is_directory(place, ignored) ? place / "config.json" : place));
  HANSE_TRY(auto key, load_key(config.key_file,
                               {config.passphrase_file, false, "Passphrase of " + config.key_file.string() + ": "}));
  return std::pair{std::move(config), std::move(key)};
}

void node_recover(command_context& c, const mirror_command_options& o) {
  const auto node = load_stopped_node(o.node);
  const auto done = node ? recover_from_mirror(node->first, node->second) : node.error();
  if (!done) return c.fail("recover the node", done.error());
  std::vector<std::string> lost;
  for (const auto& root : done->unreplicated_puts) lost.push_back(part_of_capability(root));
  const nlohmann::json result{{"server", done->source.name},
                              {"last_commit", done->source.last_commit},
                              {"set_aside", done->set_aside.string()},
                              {"puts_without_replica", lost}};
  c.print(result, [&] {
    c.out << "recovered, and no other machine can commit; start it with `hanse node run "
          << shell_word(node->first.file.string()) << "`\n";
    c.out << "The data is that of " << done->source.name << ", up to commit " << done->source.last_commit << ".\n";
    if (!done->set_aside.empty()) c.out << "The outdated data is in " << done->set_aside.string() << ".\n";
    c.out << "The node will fetch the files that it had put from their replicas.\n";
    if (!lost.empty()) c.out << "These puts had no replica. Each line is a part of a capability:\n";
    for (const auto& part : lost) c.out << "  " << part << '\n';
  });
}

void node_give_up_mirror(command_context& c, const mirror_command_options& o) {
  expected<bool> is_marked = false;
  if (!o.node.empty()) {
    const auto node = load_stopped_node(o.node);
    is_marked = node ? give_up_mirror_of_stopped_node(node->first, node->second, o.is_forced) : node.error();
    if (!is_marked) return c.fail("give the mirror up", is_marked.error());
  } else if (!c.ask("give the mirror up", give_up_mirror_request{}, std::chrono::seconds{60})) {
    return;
  }
  c.print({{"given_up", true}}, [&] {
    c.out << "the node commits without its mirror; remove the setting \"mirror\", or its next start fills it again\n";
    if (!*is_marked)
      c.out << "The mirror may not know that it is outdated. Do not recover the node from it, and stop any machine "
               "that has.\n";
  });
}

} // namespace

void add_mirror_commands(CLI::App& node, command_context& context) {
  auto [recover, r] = add_command(
      node, context, "recover", "Rebuild a node's data from its mirror, and fence its old machine", node_recover,
      "It needs the node's configuration and key.\n\nExample:\n  hanse node recover ~/.config/hanse");
  recover.add_option("CONFIG.json", r.node,
                     "The configuration, or its directory; by default ~/.config/hanse/config.json");

  auto [give_up, g] = add_command(node, context, "give-up-mirror", "Let a node go on without its mirror",
                                  node_give_up_mirror, "Example:\n  hanse node give-up-mirror");
  auto* stopped =
      give_up.add_option("--stopped", g.node, "The directory of the node, if it does not run")->type_name("DIR");
  give_up.add_flag("--force", g.is_forced, "Also if another machine has recovered the node")->needs(stopped);
}

} // namespace hanse::app
