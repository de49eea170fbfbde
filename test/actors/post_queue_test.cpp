// Which messages the queue to the router joins into bursts, and which it keeps apart.
#include "actors/two_nodes.hpp"

#include "hanse/actors/base/internal/sinks.hpp"
#include "hanse/actors/base/post_queue.hpp"

namespace post_queue_test {

using namespace hanse;

namespace {

struct queue_fixture : node_fixture {
  post_queue queue{
      std::make_shared<router_actor>(caf::actor_cast<router_actor>(internal::make_sink(system, [](caf::message&) {})))};

  /// The body's first letter names the destination.
  static post post_with(const std::string& body, message_kind kind) {
    post p;
    p.message.destination = key_of(static_cast<std::uint64_t>(body[0])).identity();
    p.message.kind = kind;
    p.message.body = shared_bytes{to_bytes(body)};
    return p;
  }

  void tell(const std::string& body, std::uint64_t handle = 0) {
    const auto sender = handle != 0 ? handle : static_cast<std::uint64_t>(body[0]);
    REQUIRE(queue.add(sender, post_with(body, message_kind::tell), {}, as_byte_view(body), nullptr));
  }

  std::vector<std::string> bursts() {
    std::vector<std::string> all;
    for (const auto& p : queue.take()) {
      auto& bodies = all.emplace_back();
      for_each_in_burst(p.message, p.count, [&bodies](message_id, byte_view body) { bodies += as_text(body); });
    }
    return all;
  }
};

} // namespace

TEST_CASE_FIXTURE(queue_fixture, "messages to several engines in turn form one burst for each engine") {
  for (const auto* body : {"a1", "b1", "a2", "b2", "a3"}) tell(body);
  CHECK(bursts() == std::vector<std::string>{"a1a2a3", "b1b2"});
}

TEST_CASE_FIXTURE(queue_fixture, "a message overtakes no other message to its engine, and no answer") {
  tell("a1");
  tell("b1");
  tell("a2", 7); // through another handle
  tell("a3");
  REQUIRE(queue.add(post_with("a?", message_kind::ask), nullptr));
  tell("a4");
  tell("b2");
  REQUIRE(queue.add(post_with("c!", message_kind::reply), nullptr));
  tell("b3");
  CHECK(bursts() == std::vector<std::string>{"a1", "b1b2", "a2", "a3", "a?", "a4", "c!", "b3"});
}

TEST_CASE_FIXTURE(node_fixture, "answers and results wake the router once, and again after it has taken any of them") {
  int wakes = 0;
  const auto router = internal::make_sink(system, [&wakes](caf::message&) { ++wakes; });
  post_queue queue{std::make_shared<router_actor>(caf::actor_cast<router_actor>(router))};
  REQUIRE(queue.add(post{}, nullptr));
  queue.add(handled{}, nullptr);
  CHECK(wakes == 1);
  CHECK(queue.take_results().size() == 1);
  queue.add(handled{}, nullptr);
  CHECK(wakes == 2);
  CHECK(queue.take().size() == 1);
  CHECK(!queue.empty());
}

} // namespace post_queue_test
