// Group chat over a topic. Each person runs this program, which is a node. Nobody sees an answer before its question.
// The first person creates a domain, and the others join with its ticket:
//   group_chat --name alice
//   group_chat --name bob --ticket hinvite1…
// Each line of standard input is a message. At the end of the input (Ctrl-D) the node leaves. Everybody with the ticket
// may join. For domains with a pre-shared key, see docs/guide/domains.md; for topics with a list of publishers,
// docs/guide/topics.md.
#include <hanse/hanse.hpp>

#include <CLI/CLI.hpp>

#include <algorithm>
#include <cctype>
#include <iostream>

// [events]
struct chat_events {
  void say(std::string name, std::string text);
  HANSE_METHODS(say)
};
// [events]

/// Prints a message. Authors choose their names, but not their identities, which sign the events.
const auto show = [](const std::string& name, const std::string& text) {
  auto line = name + '/' + to_short_string(hanse::caller().id) + ' ' + text;
  std::ranges::replace_if(line, [](unsigned char c) { return std::iscntrl(c); }, '?'); // for the terminal
  std::cout << line << std::endl;
};

/// Errors: those of its steps.
hanse::expected<hanse::unit> chat(caf::actor_system& system, const std::string& name, const std::string& address,
                                  const std::string& ticket) {
  HANSE_TRY(auto node, hanse::node::start(system, {.name = name, .listen = {address}}));
  HANSE_TRY(auto domain, ticket.empty() ? node->create_domain("chat") : node->join(ticket));
  if (ticket.empty())
    std::cout << "others join with: group_chat --ticket " << domain.ticket() << " --name NAME" << std::endl;
  // [room]
  const auto room = domain.topic<chat_events>("room");
  HANSE_CHECK(room.subscribe(show, {.history = 20}));
  HANSE_CHECK(room.publish<&chat_events::say>(name, ticket.empty() ? "opened the room" : "joined"));
  // [room]
  for (std::string line; std::getline(std::cin, line);)
    if (!line.empty()) HANSE_CHECK(room.publish<&chat_events::say>(name, "says: " + line));
  HANSE_CHECK(room.publish<&chat_events::say>(name, "left"));
  return ticket.empty() ? hanse::ok() : domain.leave(); // the introducer stays a member
}

int main(int argc, char** argv) {
  std::string name, ticket, address = "tls://127.0.0.1:0";
  CLI::App options{"Group chat: lines from standard input go to everybody in the room. Ctrl-D leaves."};
  options.add_option("--name", name, "your name in the chat")->required();
  options.add_option("--ticket", ticket, "the ticket of the room to join; without it, this program opens a room");
  options.add_option("--listen", address, "the address to listen on, for use between machines")->capture_default_str();
  CLI11_PARSE(options, argc, argv);

  hanse::system_config<> config;
  caf::actor_system system{config};
  const auto done = chat(system, name, address, ticket);
  if (!done) std::cerr << to_string(done.error()) << std::endl;
  return done ? 0 : 1;
}
