// What the sender of a request learns, after each thing that can happen to its copies.
#include "hanse/transport/router/request_table.hpp"

#include <doctest/doctest.h>

namespace request_table_test {

using namespace hanse;

constexpr time_ms start_ms = 1'800'000'000'000;
constexpr message_id id = start_ms * 1000;
constexpr auto unhandled = request_outcome::unhandled, in_doubt = request_outcome::in_doubt;

/// A table with one request, which expires a second after the start.
struct one_request {
  explicit one_request(pending_request request) {
    request.token = 7;
    request.source = self;
    request.answered_by = request.charged = node;
    request.expires_ms = start_ms + 1000;
    table.add(id, std::move(request));
  }

  /// Ends the request as a node that stops does, and returns what its sender gets.
  fault_body cancel(message_id which = id) {
    table.audit();
    auto a = failed(0, table.fault_without_answer(which, {errc::cancelled, "the node stops"}));
    REQUIRE(table.settle(which, a));
    table.audit();
    return *a.fault;
  }

  seeded_random random{1};
  const identity self = key_pair::generate(random).identity(), node = key_pair::generate(random).identity();
  const identity other_node = key_pair::generate(random).identity();
  request_table table;
};

pending_request ask(bool is_reliable) {
  pending_request request;
  request.reliable = is_reliable;
  return request;
}

TEST_CASE("requests: a failure is unhandled only while no copy is on its way") {
  for (const bool is_reliable : {false, true}) {
    CAPTURE(is_reliable);
    const auto outcome_after = [is_reliable](auto events) {
      one_request r{ask(is_reliable)};
      events(r.table, r.node);
      return *r.cancel().outcome;
    };
    CHECK(outcome_after([](auto&, auto&) {}) == unhandled);
    CHECK(outcome_after([](auto& table, auto& node) { table.copy_queued(id, node); }) == in_doubt);
    CHECK(outcome_after([](auto& table, auto& node) { table.copy_sent(id, node, 1); }) == in_doubt);
    CHECK(outcome_after([](auto& table, auto& node) { table.delivered_locally(id, node, false); }) == in_doubt);
  }
}

TEST_CASE("requests: a request is unhandled again when its last copy has come back") {
  for (const int returned : {1, 2}) {
    one_request r{ask(true)};
    r.table.copy_sent(id, r.node, 1);
    r.table.copy_sent(id, r.node, 1);
    for (int i = 0; i < returned; ++i) r.table.copy_returned(id);
    CHECK(r.cancel().outcome == (returned == 2 ? unhandled : in_doubt));
  }
}

TEST_CASE("requests: a request is unhandled again when its copies are withdrawn from the pool") {
  one_request r{ask(true)};
  r.table.copy_queued(id, r.node);
  r.table.copy_queued(id, r.node);
  r.table.copies_withdrawn(id);
  r.table.copy_returned(id);
  r.table.link_up(r.node);
  CHECK(r.cancel().outcome == unhandled);
}

TEST_CASE("requests: the error of a reliable request becomes in_doubt when the link to its node comes up") {
  for (const bool is_its_node : {false, true}) {
    one_request r{ask(true)};
    r.table.copy_queued(id, r.node);
    r.table.link_up(is_its_node ? r.node : r.other_node);
    CHECK(r.cancel().code == (is_its_node ? errc::in_doubt : errc::cancelled));
  }
}

TEST_CASE("requests: a fault from the destination or from a stream keeps its outcome") {
  for (const bool is_from_stream : {false, true}) {
    one_request r{ask(is_from_stream)};
    r.table.copy_sent(id, r.node, 1);
    auto a = failed(0, fault_of({errc::queue_full}));
    if (!is_from_stream) a.from = r.node;
    REQUIRE(r.table.settle(id, a));
    CHECK(a.fault->outcome == unhandled);
    CHECK(a.token == 7);
    CHECK_FALSE(r.table.settle(id, a));
  }
}

TEST_CASE("requests: a refusal is certain only if the refused copy was the only one") {
  one_request r{ask(true)};
  const auto after_refusal = [&r](errc code) {
    return request_table::error_after_refusal(*r.table.get(id), fault_of({code})).value_or(error{}).code;
  };
  r.table.copy_sent(id, r.node, 1);
  r.table.copy_sent(id, r.node, 1);
  CHECK(after_refusal(errc::engine_down) == errc::in_doubt);
  CHECK(after_refusal(errc::permission_denied) == errc::none);
  r.table.duplicate_dropped(id);
  CHECK(after_refusal(errc::wrong_recipient) == errc::engine_down);
  CHECK(after_refusal(errc::permission_denied) == errc::permission_denied);
  r.table.duplicate_dropped(id);
  CHECK(r.table.get(id)->copies == 1);
}

TEST_CASE("requests: a reliable request is reported once if its node comes back as another incarnation") {
  one_request r{ask(true)};
  r.table.copy_sent(id, r.node, 1);
  CHECK(r.table.link_up(r.node, 1).empty());
  r.table.copy_sent(id, r.node, std::nullopt); // by a carrier
  CHECK(r.table.link_up(r.node, 2) == std::vector{id});
  CHECK(r.table.link_up(r.node, 2).empty());
  r.table.copy_queued(id, r.other_node);
  CHECK(r.table.link_up(r.other_node, 3).empty());
}

TEST_CASE("requests: only a patient request waits for an engine that reports progress") {
  for (const bool is_patient : {false, true}) {
    auto request = ask(false);
    request.is_patient = is_patient;
    one_request r{std::move(request)};
    r.table.engine_progressed(id, start_ms + 9000);
    CHECK(r.table.overdue(start_ms + 5000).empty() == is_patient);
  }
}

TEST_CASE("requests: a request waits for a slow link until it stalls or breaks, and never beyond the longest TTL") {
  auto request = ask(false);
  request.patience_ms = 1000;
  one_request r{std::move(request)};
  r.table.copy_sent(id, r.node, 1);
  CHECK(r.table.link_progressed(id, start_ms + 4500, start_ms + 5000));
  CHECK(r.table.overdue(start_ms + 5000).empty());
  CHECK_FALSE(r.table.link_progressed(id, start_ms + 4500, start_ms + 5500));
  CHECK_FALSE(r.table.link_progressed(id, start_ms + ttl_max_ms, start_ms + ttl_max_ms));
  r.table.link_down(r.node);
  CHECK_FALSE(r.table.link_progressed(id, start_ms + 6000, start_ms + 6000));
}

TEST_CASE("requests: a request keeps its state under a new id, and is awaited until it ends") {
  one_request r{ask(false)};
  r.table.copy_queued(id, r.node);
  REQUIRE(r.table.renumbered(id, id + 1));
  CHECK_FALSE(r.table.get(id));
  CHECK(r.table.awaits(r.self, r.node));
  CHECK(r.cancel(id + 1).outcome == in_doubt);
  CHECK_FALSE(r.table.awaits(r.self, r.node));
}

TEST_CASE("requests: reports about a request that has ended do not bring it back") {
  one_request r{ask(true)};
  CHECK(r.table.confirmed(id)->is_confirmed);
  r.cancel();
  CHECK_FALSE(r.table.copy_queued(id, r.node));
  CHECK_FALSE(r.table.copy_sent(id, r.node, 1));
  CHECK_FALSE(r.table.copy_returned(id));
  CHECK_FALSE(r.table.confirmed(id));
  CHECK(r.table.size() == 0);
}

} // namespace request_table_test
