// A service with subscribers, children and links, as the manual of CAF 1.1 would write it. It runs on local handles and
// through two nodes. Only `main` knows the difference, and the client must see the same.
#include "hanse/actors/caf_module.hpp"

#include <iostream>
#include <set>

#ifdef HANSE_HAS_ANON_MAIL
#include <caf/actor_from_state.hpp>
#include <caf/anon_mail.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/scoped_actor.hpp>

using namespace std::chrono_literals;

struct session_trait {
  using signatures = caf::type_list<caf::result<void>(caf::put_atom, std::string)>;
};
using session_actor = caf::typed_actor<session_trait>;

struct board_trait {
  using signatures = caf::type_list<caf::result<void>(caf::subscribe_atom), caf::result<session_actor>(caf::open_atom),
                                    caf::result<void>(caf::publish_atom, std::string)>;
};
using board_actor = caf::typed_actor<board_trait>;

CAF_BEGIN_TYPE_ID_BLOCK(boards, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(boards, (session_actor))
CAF_END_TYPE_ID_BLOCK(boards)

HANSE_PROTOCOL(board_actor, "board/1.0")

namespace {

/// Passes a line on to its board. An empty line ends it.
session_actor::behavior_type session(session_actor::pointer self, const board_actor& board) {
  return {[self, board](caf::put_atom, const std::string& line) {
    if (line.empty()) return self->quit(caf::make_error(caf::sec::invalid_argument, "an empty line"));
    self->mail(caf::publish_atom_v, line).send(board);
  }};
}

struct board_state {
  explicit board_state(board_actor::pointer self) : self(self) {}

  board_actor::behavior_type make_behavior() {
    return {[this](caf::subscribe_atom) { subscribers.insert(caf::actor_cast<caf::actor>(self->current_sender())); },
            [this](caf::open_atom) -> session_actor { return self->spawn(session, board_actor{self}); },
            [this](caf::publish_atom, const std::string& line) {
              for (const auto& subscriber : subscribers) caf::anon_mail(line).send(subscriber);
            }};
  }

  board_actor::pointer self;
  std::set<caf::actor> subscribers;
};

/// Subscribes twice, links itself to a session, writes two lines, and makes the session fail.
std::string visit(caf::actor_system& system, const board_actor& board) {
  std::string seen;
  const auto client = system.spawn([&seen, board](caf::event_based_actor* self) -> caf::behavior {
    const auto mine = std::make_shared<session_actor>();
    self->mail(caf::subscribe_atom_v).send(board);
    self->mail(caf::subscribe_atom_v).send(board);
    self->mail(caf::open_atom_v).request(board, 30s).then([self, mine](const session_actor& opened) {
      *mine = opened;
      self->link_to(opened);
      for (const std::string line : {"first", "last"}) self->mail(caf::put_atom_v, line).send(opened);
    });
    return {[&seen, self, mine](const std::string& line) {
              seen += line + ", ";
              if (line == "last") self->mail(caf::put_atom_v, std::string{}).send(*mine);
            },
            [&seen, self, mine](const caf::exit_msg& exit) {
              seen +=
                  (exit.source == *mine ? "its session ends with " : "a stranger ends with ") + to_string(exit.reason);
              self->quit();
            }};
  });
  const caf::scoped_actor self{system};
  self->wait_for(client);
  return seen;
}

} // namespace

int caf_main(caf::actor_system& system) {
  const board_actor near = system.spawn(caf::actor_from_state<board_state>);
  const auto expected = visit(system, near);

  const auto server =
      hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}, .default_callers = hanse::caller_set::anybody()});
  const auto client = hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}});
  if (!server || !client) return 1;
  const auto engine = (*server)->spawn_engine<board_actor, board_state>({});
  const auto actual = visit(system, *(*client)->connect<board_actor>(*(*server)->address_of(engine->id)));

  std::cout << "on local handles: " << expected << "\nthrough two nodes: " << actual << std::endl;
  return actual == expected && expected.starts_with("first, last, its session ends") ? 0 : 1;
}

CAF_MAIN(caf::id_block::boards, hanse::caf_module)
#else
int main() {
  std::cout << "skipped: this needs CAF 1.0 or later" << std::endl;
  return 77;
}
#endif
