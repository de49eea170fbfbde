// Hanse with engines as classes: coroutines call a handle, or ask a committee of four engines at the other node.
#include "bench/stacks.hpp"

#include "hanse/actors/committee.hpp"
#include "hanse/actors/engine.hpp"

#include <sstream>

namespace bench {
namespace {

constexpr int committee_size = 4;

struct tally {
  static constexpr auto protocol = "tally/1.0";
  void take() { ++taken; } // only the warm-up sends messages
  std::uint64_t count() const { return taken; }
  HANSE_METHODS(take, count)

  std::uint64_t taken = 0;
};

class asker {
public:
  static constexpr auto protocol = "asker/1.0";

  asker(const hanse::engine_context& context, const std::vector<hanse::identity>& members, semaphore* done)
      : context_(context), done_(done),
        tallies_(context.committee<tally>(value_or_fail(hanse::signer_group::quorum_of(members)))) {}

  void begin(std::uint64_t calls, std::uint64_t under_way, bool asks_quorum) {
    left_ = calls;
    for (std::uint64_t i = 0; i < under_way; ++i) context_.start(ask_in_turn(asks_quorum));
  }
  HANSE_METHODS(begin)

private:
  hanse::task<> ask_in_turn(bool asks_quorum) {
    while (left_ > 0) {
      --left_;
      if (asks_quorum)
        (void)value_or_fail(co_await tallies_.ask<&tally::count>());
      else
        (void)value_or_fail(co_await first_.count());
    }
    done_->release();
  }

  hanse::engine_context context_;
  semaphore* done_;
  hanse::committee<tally> tallies_;
  hanse::remote<tally> first_ = tallies_[0];
  std::uint64_t left_ = 0;
};

} // namespace

void run_classes(const process& self) {
  hanse::system_config<> config;
  caf::actor_system system{config};
  const auto node = value_or_fail(
      hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}, .default_callers = hanse::caller_set::anybody()}));
  if (self.is_server) {
    auto address = node->ticket();
    for (int i = 0; i < committee_size; ++i)
      address += ' ' + to_string(value_or_fail(node->spawn_engine<tally>({})).id);
    serve_until_sigterm(address);
    std::_Exit(0);
  }
  std::istringstream words{self.address};
  std::string word;
  words >> word;
  (void)value_or_fail(node->add(word));
  std::vector<hanse::identity> members;
  while (words >> word) members.push_back(value_or_fail(hanse::identity::parse(word)));
  semaphore done;
  const auto caller = node->remote<asker>(value_or_fail(node->spawn_engine<asker>({}, members, &done)).id);
  const auto last = node->remote<tally>(members.back());
  const auto send = [&](const flood& traffic) {
    for (std::uint64_t i = 0; i < traffic.bursts * traffic.messages; ++i) last.take().send();
    if (traffic.messages != 0) return;
    (void)value_or_fail(caller.begin(traffic.bursts, traffic.under_way, self.workload == "quorum").get());
    for (std::uint64_t i = 0; i < traffic.under_way; ++i) done.acquire();
  };
  run_workload(self.workload, {send, [&] { return value_or_fail(last.count().get()); }});
  std::_Exit(0);
}

} // namespace bench
