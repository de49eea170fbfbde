// An engine without a store, for the tests of verdicts. It answers each call, and passes it on to its peer if it has
// one.
#pragma once

#include "planted.hpp"

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <stdexcept>

namespace relay {

using relay_actor = caf::typed_actor<caf::result<std::int32_t>(std::int32_t)>;

} // namespace relay

HANSE_PROTOCOL(relay::relay_actor, "relay/1.0")

namespace relay {

inline int calls_in_process = 0;

class engine {
public:
  using parameters = planted::settings;

  engine(relay_actor::pointer self, hanse::engine_context context, parameters chosen)
      : self_(self), context_(std::move(context)), bug_(std::move(chosen.bug)) {}

  relay_actor::behavior_type make_behavior() {
    return {[this](std::int32_t number) {
      if (++calls_in_process == 1) context_.event("first");
      if (bug_ == "aborts") std::abort();
      if (bug_ == "quits") self_->quit();
      if (bug_ == "is_killed" && take_kill()) (void)std::raise(SIGKILL);
      if (!context_.peers().empty()) pass_on(number);
      return number;
    }};
  }

private:
  /// Stands in for a machine that kills processes. Each file in the folder "kills" ends one.
  static bool take_kill() {
    const std::filesystem::directory_iterator first{"kills"};
    return first != std::filesystem::directory_iterator{} && std::filesystem::remove(first->path());
  }

  void pass_on(std::int32_t number) {
    const auto peer = context_.remote<relay_actor>(context_.peers().begin()->second);
    auto asked = self_->request(peer, std::chrono::milliseconds{200}, number);
    if (bug_ == "no_error_handler") return asked.then([](std::int32_t) {});
    asked.then([](std::int32_t) {},
               [this](const caf::error&) {
                 if (bug_ == "throws") throw std::runtime_error{"there is no spare"};
               });
  }

  relay_actor::pointer self_;
  hanse::engine_context context_;
  const std::string bug_;
};

} // namespace relay
