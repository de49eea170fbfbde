// The turns of a durable engine without a node: the test is the disk, the clock, the network and the handler.
#include "hanse/protocols/turn/internal/dead_letter_rows.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <doctest/doctest.h>

#include <cstring>

namespace turn_machine_test {

using namespace hanse;
using namespace hanse::internal;

namespace {

constexpr time_ms day_ms = 24 * 3'600'000;
const protocol_id files{"files", 1, 0};

/// One engine with its disk.
struct rig {
  explicit rig(std::uint64_t seed) : random(seed), id(key_pair::generate(random).identity()) { boot(); }

  turn_rows rows() {
    return turn_rows{[this](auto from, auto to, std::size_t limit) -> expected<turn_rows::list> {
      if (damage.code != errc::none) return damage;
      turn_rows::list found;
      for (auto i = disk.lower_bound(from); i != disk.end() && i->first < to && found.size() < limit; ++i)
        found.emplace_back(*i);
      return found;
    }};
  }

  /// Begins a new life with what is on the disk.
  void boot() {
    sent.clear();
    turn_config config{.engine = id, .node = id, .quota_bytes = quota_bytes, .limits = limits};
    config.is_banned = [this](const identity& sender, std::span<const identity>) { return sender == banned; };
    machine.emplace(std::move(config), rows(), random, now_ms * 1000);
    REQUIRE(machine->load());
    engine_entry entry;
    entry.protocols = {files};
    entry.access = access;
    machine->describe(entry);
    machine->start();
    perform();
  }

  void perform() {
    machine->flush();
    for (auto ready = machine->take_ready(); !ready.effects.empty(); ready = machine->take_ready())
      for (auto& effect : ready.effects) {
        if (auto* commit = std::get_if<turn_commit>(&effect)) write(*commit);
        if (auto* p = std::get_if<post>(&effect)) sent.push_back(std::move(*p));
        if (auto* h = std::get_if<handled>(&effect)) results.push_back(h->result);
        if (auto* action = std::get_if<turn_action>(&effect)) (*action)();
        if (auto* report = std::get_if<turn_report>(&effect)) reports.emplace_back(report->event);
        if (auto* halt = std::get_if<turn_halt>(&effect)) halted = halt->why;
      }
  }

  void write(turn_commit& commit) {
    const bool fits = std::ranges::all_of(commit.rows, [this](auto& row) { return row.second.size() <= row_size_max; });
    written_rows += commit.rows.size();
    if (fits)
      for (auto& [key, value] : commit.rows) {
        if (value.empty())
          disk.erase(key);
        else
          disk[key] = std::move(value);
      }
    machine->committed(fits);
  }

  void pass(time_ms time) {
    machine->set_time((now_ms += time) * 1000);
    machine->tick();
    perform();
  }

  void receive(envelope m) {
    m.sent_ms = now_ms;
    const stream_ref position{m.source, id, 1, ++seq};
    machine->push({inbound{std::move(m), nullptr, position}});
  }

  /// Takes a message that an engine on `node` has sent.
  void receive(const post& p, const identity& node) {
    inbound in{.message = p.message, .peer = node, .sender_node = {node, true}};
    in.message.sent_ms = now_ms;
    if (p.reliable) {
      in.delivery = stream_ref{p.message.source, id, 1, ++seq};
      in.message.stream.emplace().epoch = 1;
      in.message.stream->seq = seq;
    }
    machine->push({std::move(in)});
  }

  /// Opens the object "k" in the open turn, and closes it after `work`.
  void use_object(const std::function<void(turn_objects&)>& work, std::optional<bytes> state = {},
                  const std::string& key = "k") {
    REQUIRE(machine->moves().open(key).value());
    work(**machine->objects());
    REQUIRE((*machine->objects())->close(std::move(state)));
  }

  /// Begins the next turn, after the commit that a suspect input needs first.
  std::optional<inbound> next() {
    for (int i = 0; i < 3; ++i) {
      if (auto in = machine->begin_next()) return in;
      pass(200);
    }
    return std::nullopt;
  }

  void send(const identity& to, std::size_t size) {
    auto p = note_to(id, to, files, shared_bytes{bytes(size)});
    p.reliable = true;
    machine->send(std::move(p));
  }

  bool end_turn() {
    const auto done = machine->commit();
    if (!done) machine->abort(done.error(), false);
    perform();
    return done.has_value();
  }

  /// Sends until the outbox takes nothing more. Returns the number of messages.
  std::size_t fill(const identity& to) {
    std::size_t count = 0;
    for (const std::size_t size : {900'000, 30'000, 1})
      for (;; ++count) {
        machine->push({inbound{note_to(to, id, files, {}).message}});
        REQUIRE(machine->begin_next());
        send(to, size);
        if (!end_turn()) break;
      }
    return count;
  }

  /// Reports the same outcome for all messages that are under way.
  void settle_all(errc code) {
    for (const auto& p : std::exchange(sent, {})) settle(p, code);
  }

  void settle(const post& p, errc code) {
    auto outcome = code == errc::none ? answer{} : failed(0, fault_of(code));
    outcome.token = p.token;
    machine->settle({outcome});
    perform();
  }

  std::size_t count(row_kind kind) { return rows().scan(row_key(kind))->size(); }

  std::shared_ptr<const engine_access> access;
  identity banned;
  std::vector<std::string> reports;
  seeded_random random;
  identity id;
  time_ms now_ms = 1'800'000'000'000;
  std::uint64_t seq = 0, quota_bytes = 1 << 30;
  capacity limits;
  turn_rows::changes disk;
  std::size_t row_size_max = SIZE_MAX; ///< a commit with a larger row fails
  std::size_t written_rows = 0;
  error damage, halted;
  std::deque<post> sent;
  std::vector<errc> results;
  std::optional<turn_machine> machine;
};

/// A reliable message of an engine that is not durable.
envelope plain_message(const rig& from, const rig& to, message_kind kind = message_kind::tell) {
  auto m = note_to(from.id, to.id, files, shared_bytes{bytes(1)}).message;
  m.id = 77;
  m.kind = kind;
  return m;
}

/// Lets `from` send one message, and returns it as it travels.
post one_message(rig& from, const rig& to) {
  REQUIRE(from.machine->begin());
  from.send(to.id, 1);
  REQUIRE(from.end_turn());
  REQUIRE(from.sent.size() == 1);
  return std::exchange(from.sent, {}).front();
}

post reliable_request(const rig& from, const rig& to) {
  post p;
  p.message = plain_message(from, to, message_kind::ask);
  p.reliable = true;
  return p;
}

void ask(turn_objects& objects, const identity& asked, std::size_t count) {
  conversation_plan plan;
  plan.questions.assign(count, {asked, files, bytes{std::byte{0x90}}});
  plan.handler = "settle";
  plan.arguments = {std::byte{0x90}};
  REQUIRE(objects.ask(std::move(plan)));
}

/// Gives all keys of `from` to `to`, and delivers what the two tell each other.
void spread(rig& from, rig& to) {
  for (auto* r : {&from, &to})
    REQUIRE(r->machine->run_between_turns([&](turn_machine& m) { return m.moves().change({{from.id}, {to.id}}); }));
  for (int round = 0; round < 8; ++round)
    for (auto [a, b] : {std::pair{&from, &to}, {&to, &from}}) {
      a->pass(1000);
      for (const auto& p : std::exchange(a->sent, {})) {
        if (p.message.destination != b->id) continue; // a notice for a caller
        b->receive(p, a->id);
        REQUIRE_FALSE(b->machine->begin_next());
        b->perform();
        a->settle(p, errc::none);
      }
    }
  REQUIRE(to.machine->moves().resharding()->at == resharding_state::stage::finished);
}

/// Opens a turn of `a` for an input of this kind.
void bring(rig& a, rig& from, input_kind kind) {
  using enum input_kind;
  const bool is_event = kind == event || kind == stored_event || kind == postponed_event;
  REQUIRE(a.machine->begin());
  if (is_event) REQUIRE(a.machine->subscribe(from.id, 0));
  if (kind == timer) REQUIRE(a.machine->set_timer("t", 0, bytes(1)));
  REQUIRE(a.end_turn());
  if (kind == unreliable) a.machine->push({inbound{plain_message(from, a)}});
  if (kind == reliable || kind == postponed_request) a.receive(reliable_request(from, a), from.id);
  if (kind == numbered || kind == skipped) a.receive(one_message(from, a), from.id);
  if (is_event) a.machine->push({from.id, from.id, shared_bytes{bytes(1)}, true, 1, 1, a.now_ms});
  if (kind == durable_call) {
    REQUIRE(from.machine->begin());
    from.use_object([&a](turn_objects& objects) { ask(objects, a.id, 1); });
    REQUIRE(from.end_turn());
    a.receive(from.sent.back(), from.id);
  }
  if (kind == forwarded) {
    spread(from, a);
    rig payer{3};
    from.receive(one_message(payer, from), payer.id);
    REQUIRE((from.next() && !from.machine->moves().open("k").value() && from.end_turn()));
    a.receive(from.sent.back(), from.id);
  }
  if (kind == skipped || kind == stored_event)
    REQUIRE((a.next() && a.machine->skip() && a.end_turn() && a.machine->begin() && a.end_turn()));
  if (kind == postponed_request || kind == postponed_event) {
    REQUIRE(a.next());
    a.use_object([](turn_objects& objects) { REQUIRE(objects.postpone()); });
    REQUIRE((a.end_turn() && a.machine->begin()));
    a.use_object([](turn_objects&) {}, bytes(1));
    REQUIRE(a.end_turn());
  }
  REQUIRE(a.next());
  a.results.clear();
}

} // namespace

TEST_CASE("turns: two full outboxes drain each other, although each message is confirmed with another") {
  rig a{1}, b{2};
  const auto count = a.fill(b.id) + b.fill(a.id);
  std::size_t confirmations = 0;
  const auto deliver_one = [&confirmations](rig& from, rig& to) {
    if (from.sent.empty()) return;
    const auto p = from.sent.front();
    from.sent.pop_front();
    to.receive(p.message);
    const auto in = to.next();
    REQUIRE(in);
    if (in->message.body.size() == 2)
      ++confirmations;
    else
      to.send(from.id, 2);
    REQUIRE(to.end_turn());
    from.settle(p, to.results.back());
  };
  while (!a.sent.empty() || !b.sent.empty()) {
    deliver_one(a, b);
    deliver_one(b, a);
  }
  CHECK(confirmations == count);
}

TEST_CASE("turns: a full outbox names the receiver that is away, and not the one to which the turn sends more") {
  rig sender{1}, away{2}, healthy{3};
  const auto turn_with = [&](const identity& to, int messages) {
    sender.machine->push({inbound{note_to(to, sender.id, files, {}).message}});
    REQUIRE(sender.machine->begin_next());
    for (int i = 0; i < messages; ++i) sender.send(to, 900'000);
  };
  turn_with(away.id, 30);
  REQUIRE(sender.end_turn());
  turn_with(healthy.id, 70);
  const auto refused = sender.machine->commit();
  REQUIRE(refused.code() == errc::table_full);
  CHECK(refused.error().detail.contains(to_short_string(away.id)));
}

TEST_CASE("turns: a timer whose message does not fit into the outbox fires again, and others go on meanwhile") {
  rig a{1}, away{2};
  a.fill(away.id);
  REQUIRE(a.machine->begin());
  REQUIRE(a.machine->set_timer("pay", 0, bytes(3)));
  REQUIRE(a.end_turn());
  for (std::uint32_t i = 0; i < 2 * turn_tries_max; ++i) {
    REQUIRE(a.next());
    a.send(away.id, 1);
    REQUIRE_FALSE(a.end_turn());
    a.receive(plain_message(away, a));
    REQUIRE(a.next()->message.source == away.id);
    REQUIRE(a.end_turn());
    a.pass(outbox_retry_max_ms);
  }
  a.settle_all(errc::none);
  REQUIRE(a.next()->message.body.size() == 3);
  a.send(away.id, 1);
  CHECK(a.end_turn());
  CHECK(a.count(row_kind::timer) + a.count(row_kind::set_aside) == 0);
}

TEST_CASE("turns: an event whose messages do not fit waits with its topic, and other topics go on meanwhile") {
  rig a{1}, away{2}, orders{3}, news{4};
  a.limits.unsent_reserve_bytes = 4096;
  a.boot();
  a.fill(away.id);
  REQUIRE(a.machine->begin());
  REQUIRE(a.machine->subscribe(orders.id, 0));
  REQUIRE(a.machine->subscribe(news.id, 0));
  REQUIRE(a.end_turn());
  std::uint64_t seq = 0;
  bool reads_on = false;
  const auto publish = [&](const rig& topic, std::size_t size) {
    a.machine->push({topic.id, away.id, shared_bytes{bytes(size)}, true, 1, ++seq, a.now_ms, true});
  };
  publish(orders, 1);
  SUBCASE("it comes from the topic") {}
  SUBCASE("it was skipped") {
    REQUIRE(a.next());
    REQUIRE(a.machine->skip());
    REQUIRE(a.end_turn());
    REQUIRE(a.machine->begin());
    REQUIRE(a.end_turn());
  }
  publish(orders, 2);
  a.machine->after_queued([&reads_on] { reads_on = true; }, orders.id);
  for (std::uint32_t i = 0; i < 2 * turn_tries_max; ++i) {
    REQUIRE(a.next().value().message.body.size() == 1);
    a.send(away.id, 10'000);
    REQUIRE_FALSE(a.end_turn());
    publish(news, 3);
    REQUIRE(a.next().value().message.destination == news.id);
    REQUIRE(a.end_turn());
    CHECK_FALSE(a.next());
    a.pass(outbox_retry_max_ms);
  }
  CHECK_FALSE(reads_on);
  a.settle_all(errc::none);
  for (const std::size_t size : {1, 2}) {
    REQUIRE(a.next().value().message.body.size() == size);
    a.send(away.id, 10'000);
    REQUIRE(a.end_turn());
  }
  CHECK(reads_on);
  CHECK(a.count(row_kind::set_aside) == 0);
}

TEST_CASE("turns: a refused event is reported, and leaves nothing on the disk but its cursor") {
  rig a{1}, topic{2}, stranger{3};
  a.quota_bytes = 100'000;
  a.access = engine_access::make({.handler_callers = {{"pay", caller_set{}}}}, a.id, {}, {}).value();
  a.boot();
  REQUIRE((a.machine->begin() && a.machine->subscribe(topic.id, 0) && a.end_turn()));
  const auto event_for = [](std::string_view handler) { return encode_array(handler, byte_view{bytes(10'000)}); };
  auto refused = event_for("pay");
  SUBCASE("its handler is closed") {}
  SUBCASE("a call header hides its closed handler") {
    refused = encode(call_header{.sender = actor_address{stranger.id}});
    append(refused, event_for("pay"));
  }
  SUBCASE("its publisher is banned") {
    refused = event_for("news");
    a.banned = stranger.id;
  }
  const auto rows_before = a.disk.size();
  for (std::uint64_t seq = 1; seq <= 50; ++seq)
    a.machine->push({topic.id, stranger.id, shared_bytes{bytes{refused}}, true, 1, seq, a.now_ms, true});
  CHECK_FALSE(a.next());
  CHECK(a.reports == std::vector<std::string>(50, "event_refused"));
  CHECK(a.disk.size() <= rows_before + 3); // the cursor, and a record with one run that an operator may retry
  CHECK(a.machine->place_in(topic.id)->cursor.mark_of({stranger.id, 1}) == 50);
  a.machine->push({topic.id, topic.id, shared_bytes{event_for("news")}, true, 1, 1, a.now_ms, true});
  CHECK(a.next());
}

TEST_CASE("turns: a skipped message gets no turn once its sender is banned") {
  rig a{1}, sender{2};
  auto p = note_to(sender.id, a.id, files, shared_bytes{encode_array("pay")});
  p.reliable = true;
  a.receive(p, sender.id);
  REQUIRE(a.next());
  REQUIRE(a.machine->skip());
  REQUIRE(a.end_turn());
  a.banned = sender.id;
  REQUIRE((a.machine->begin() && a.end_turn())); // skipped messages come again after a turn
  CHECK_FALSE(a.next());
  CHECK(a.count(row_kind::skipped) == 0);
  CHECK(a.count(row_kind::dead_letter) == 1);
}

TEST_CASE("turns: an event that has lacked room for seven days is set aside") {
  rig a{1}, topic{2};
  REQUIRE(a.machine->begin());
  REQUIRE(a.machine->subscribe(topic.id, 0));
  REQUIRE(a.end_turn());
  a.machine->push({topic.id, topic.id, shared_bytes{bytes(1)}, true, 1, 1, a.now_ms, true});
  for (const std::size_t set_aside : {0, 0, 1}) {
    REQUIRE(a.next());
    a.machine->abort({errc::table_full, "the quota"}, false);
    a.pass(4 * day_ms);
    CHECK(scan_unhandled_events(a.rows())->size() == set_aside);
  }
}

TEST_CASE("turns: after a failure, one message at a time tries a receiver, and the rest follow its success") {
  rig a{1}, away{2};
  REQUIRE(a.machine->begin());
  for (int i = 0; i < 20; ++i) a.send(away.id, 1);
  REQUIRE(a.end_turn());
  CHECK(a.sent.size() == 20);
  for (int i = 0; i < 3; ++i) {
    a.settle_all(errc::timed_out);
    a.pass(outbox_retry_max_ms);
    CHECK(a.sent.size() == 1);
  }
  a.settle_all(errc::none);
  CHECK(a.sent.size() == 19);
}

TEST_CASE("turns: no message overtakes one that was given up until that is on the disk") {
  rig a{1}, b{2};
  const auto first = one_message(a, b);
  REQUIRE(a.machine->begin());
  a.send(b.id, 1);
  REQUIRE(a.machine->commit());
  a.machine->settle({failed(first.token, fault_of(errc::schema_mismatch))});
  a.machine->take_ready();
  a.machine->committed(true); // of the turn
  for (const auto& effect : a.machine->take_ready().effects) CHECK(std::holds_alternative<turn_commit>(effect));
  a.machine->committed(true);
  a.perform();
  CHECK(a.sent.size() == 1);
}

TEST_CASE("turns: a message that is older than its receiver's memory is in doubt there") {
  rig a{1}, b{2}, other{3};
  const auto payment = one_message(a, b);
  b.receive(payment.message);
  REQUIRE(b.next());
  REQUIRE(b.end_turn());
  for (const auto& [days, result] : {std::pair{13, errc::none}, {2, errc::in_doubt}}) {
    b.pass(days * day_ms);
    b.receive(plain_message(other, b)); // its commit forgets old marks
    REQUIRE(b.next());
    REQUIRE(b.end_turn());
    b.receive(payment.message);
    CHECK_FALSE(b.next());
    CHECK(b.results.back() == result);
  }
}

TEST_CASE("turns: a failed read halts the engine and blames no message, and a handler's io_error does neither") {
  rig a{1}, caller{2};
  a.receive(plain_message(caller, a));
  REQUIRE(a.next());
  a.machine->abort({errc::io_error, "the handler's own file"}, false);
  a.perform();
  CHECK(a.halted.code == errc::none);
  CHECK(a.results == std::vector{errc::io_error});

  a.receive(plain_message(caller, a));
  REQUIRE(a.next());
  a.damage = {errc::bad_checksum, "a row"};
  CHECK_FALSE(a.machine->get("balance"));
  a.damage = {};
  CHECK_FALSE(a.end_turn()); // the handler has caught the error
  CHECK(a.halted.code == errc::bad_checksum);
  CHECK(a.results.size() == 1);
  CHECK(a.count(row_kind::set_aside) == 1);
}

TEST_CASE("turns: a message is not set aside because its commit fails on a full disk in each life") {
  rig a{1}, b{2};
  const auto payment = one_message(a, b);
  for (std::uint32_t life = 0; life <= 2 * turn_tries_max; ++life) {
    b.row_size_max = life < 2 * turn_tries_max ? 1000 : SIZE_MAX;
    b.now_ms += 1000;
    b.boot();
    b.receive(payment.message);
    REQUIRE(b.next());
    REQUIRE(b.machine->put("large", bytes(2000)));
    b.end_turn();
  }
  CHECK(b.results == std::vector{errc::none});
  CHECK(b.count(row_kind::value) == 1);
}

TEST_CASE("turns: a timer that fits no handler is kept, and so is a message that a handler fails with any code") {
  rig a{1}, b{2};
  REQUIRE(a.machine->begin());
  REQUIRE(a.machine->set_timer("old", 0, bytes(3)));
  REQUIRE(a.end_turn());
  REQUIRE(a.next());
  a.machine->set_unreadable({errc::schema_mismatch, "a field is missing"});
  REQUIRE(a.end_turn());

  const auto payment = one_message(a, b);
  b.receive(payment.message);
  REQUIRE(b.next());
  b.machine->abort({errc::timed_out, "the handler's own request"}, false);
  b.perform();
  a.settle(payment, b.results.back());
  const auto kept = *scan_dead_letters(a.rows(), 0, 10);
  REQUIRE(kept.size() == 2);
  CHECK(kept[0].body == bytes(3));
  CHECK(kept[1].receiver == b.id);
}

TEST_CASE("turns: the answer of an actor that a turn has delegated to is part of that turn") {
  rig a{1}, caller{2};
  const auto request = plain_message(caller, a, message_kind::ask);
  a.receive(request);
  REQUIRE(a.next());
  auto early = reply_to(a.id, request, shared_bytes{bytes(1)});
  early.reliable = true;
  a.machine->send_between_turns(early);
  a.perform();
  CHECK(a.sent.empty());
  REQUIRE(a.end_turn());
  CHECK(a.sent.size() == 1);
  CHECK(a.count(row_kind::unsent) == 1);
}

TEST_CASE("turns: a request that repeats the key of an open one waits for the same answer") {
  rig a{1}, caller{2};
  auto first = plain_message(caller, a, message_kind::ask);
  first.in_reply_to = 5;
  auto second = first;
  ++second.id;
  a.receive(first);
  a.receive(second);
  REQUIRE(a.next());
  REQUIRE(a.end_turn());
  CHECK_FALSE(a.next());
  CHECK(a.sent.empty());
  auto late = reply_to(a.id, first, shared_bytes{bytes(4)});
  late.reliable = true;
  a.machine->send_between_turns(late);
  a.perform();
  REQUIRE(a.sent.size() == 2);
  CHECK(a.sent[0].message.body == a.sent[1].message.body);
  CHECK(a.sent[0].message.in_reply_to + a.sent[1].message.in_reply_to == first.id + second.id);
}

TEST_CASE("turns: a caller has more idempotency keys than fit into memory, and each is forgotten after seven days") {
  rig a{1}, caller{2};
  message_id last = 0;
  const auto runs = [&](std::uint64_t key) {
    auto request = plain_message(caller, a, message_kind::ask);
    request.id = ++last;
    request.set_idempotency_key(key);
    a.machine->push({inbound{request}});
    if (!a.machine->begin_next()) return false;
    a.machine->send(reply_to(a.id, request, shared_bytes{bytes(1)}));
    return a.end_turn();
  };
  for (std::uint64_t key = 1; key <= idempotent_per_caller_max + 1; ++key) REQUIRE(runs(key));
  a.boot();
  CHECK_FALSE(runs(1));
  a.pass(6 * day_ms);
  CHECK_FALSE(runs(1));
  a.pass(day_ms);
  CHECK(runs(1));
  a.pass(idempotency_ms); // a sweep erases a page at a time
  CHECK(a.count(row_kind::idempotency) == 1);
  CHECK(a.count(row_kind::index) == 1);
}

namespace {

post request_with_key(const rig& from, const rig& to) {
  auto request = reliable_request(from, to);
  request.message.set_idempotency_key(7);
  return request;
}

/// Restarts an engine with one idempotency key, in the row of 0.6. That names the engine, and has no index.
void boot_with_key_of_0_6(rig& a, const envelope& request, idempotency_table::outcome end = {message_kind::ask, {}}) {
  for (const auto kind : {row_kind::idempotency, row_kind::index})
    std::erase_if(a.disk, [kind](const auto& row) { return row.first.starts_with(row_key(kind)); });
  a.disk[row_key(row_kind::idempotency, as_text(request.source.wire()), as_text(a.id.wire()), sortable(7))] =
      encode_idempotency_record({digest_of_request(request), a.now_ms + 60'000, std::move(end)});
  a.boot();
}

} // namespace

TEST_CASE("turns: a large answer is repeated after a restart, and gives way to new keys after an hour") {
  rig a{1}, caller{2};
  message_id last = 0;
  const auto ask_with = [&](std::uint64_t key) {
    auto request = plain_message(caller, a, message_kind::ask);
    request.id = ++last;
    request.set_idempotency_key(key);
    a.machine->push({inbound{request}});
    const bool runs = a.machine->begin_next().has_value();
    if (runs) a.machine->send(reply_to(a.id, request, shared_bytes{bytes(900'000)}));
    if (runs) REQUIRE(a.end_turn());
    a.perform();
    CHECK(a.sent.back().message.body.size() == 900'000);
    return runs;
  };
  CHECK(ask_with(1));
  a.boot();
  a.pass(2 * idempotency_ms);
  CHECK_FALSE(ask_with(1));
  for (std::uint64_t key = 2; key <= 21; ++key) CHECK(ask_with(key));
  CHECK(a.count(row_kind::idempotency) == 20);
  CHECK(a.count(row_kind::index) == 2 * 20); // the expiry and the answer of each
  CHECK_FALSE(ask_with(2));
}

TEST_CASE("turns: an idempotency key of 0.6 reaches the next engine, where its unanswered request does not run again") {
  rig a{1}, b{2}, caller{3};
  const auto request = request_with_key(caller, b);
  boot_with_key_of_0_6(a, request.message);
  spread(a, b);
  b.receive(request, caller.id);
  CHECK_FALSE(b.next());
  CHECK(decode_fault(b.sent.back().message.body.view())->code == errc::in_doubt);
}

TEST_CASE("turns: the answer that 0.6 has stored under an idempotency key is repeated by the next engine") {
  rig a{1}, b{2}, caller{3};
  const auto request = request_with_key(caller, b);
  boot_with_key_of_0_6(a, request.message, {message_kind::reply, shared_bytes{to_bytes("paid")}});
  spread(a, b);
  b.receive(request, caller.id);
  CHECK_FALSE(b.next());
  REQUIRE(b.sent.back().message.kind == message_kind::reply);
  CHECK(as_text(b.sent.back().message.body.view()) == "paid");
}

TEST_CASE("turns: a request that 0.6 has postponed runs once, and its repetition does not") {
  rig a{1}, caller{3};
  auto request = request_with_key(caller, a);
  a.receive(request, caller.id);
  REQUIRE(a.next());
  a.use_object([](turn_objects& objects) { REQUIRE(objects.postpone()); });
  REQUIRE(a.end_turn());
  boot_with_key_of_0_6(a, request.message);
  REQUIRE(a.machine->begin());
  a.use_object([](turn_objects&) {}, bytes(1));
  REQUIRE(a.end_turn());
  REQUIRE(a.next());
  a.use_object([](turn_objects&) {});
  a.machine->send(reply_to(a.id, request.message, shared_bytes{to_bytes("paid")}));
  REQUIRE(a.end_turn());
  ++request.message.id;
  a.receive(request, caller.id);
  CHECK_FALSE(a.next());
  CHECK(a.sent.back().message.in_reply_to == request.message.id);
  CHECK(as_text(a.sent.back().message.body.view()) == "paid");
}

TEST_CASE("turns: a request that 0.6 has promised does not run again after its object has moved") {
  rig a{1}, b{2}, caller{3};
  auto request = request_with_key(caller, a);
  a.receive(request, caller.id);
  REQUIRE(a.next());
  a.use_object([](turn_objects& objects) { REQUIRE(objects.promise()); }, bytes(1));
  REQUIRE(a.end_turn());
  boot_with_key_of_0_6(a, request.message);
  spread(a, b);
  CHECK(b.count(row_kind::idempotency) == 1);
  request.message.destination = b.id;
  ++request.message.id;
  b.receive(request, caller.id);
  CHECK_FALSE(b.next());
}

TEST_CASE("turns: the retired words of siblings are refused as too old") {
  const rig a{1}, b{2};
  for (const int word : {0, 11, 14, 15}) {
    const auto posts = sibling_posts(a.id, b.id, {static_cast<sibling_message_kind>(word)}, 1, {});
    CHECK(read_sibling_part(posts.front().message).code() == errc::unsupported_version);
  }
}

TEST_CASE("turns: an input whose turn fails meets the fate of the table") {
  const auto seen_at = [](rig& a) {
    a.perform();
    if (a.next()) return fate::try_again;
    if (a.count(row_kind::dead_letter) == 1) return fate::dead_letter;
    a.pass(outbox_retry_max_ms);
    const bool is_repeated = a.count(row_kind::set_aside) == 0 && a.results == std::vector{errc::table_full};
    return is_repeated || a.next() ? fate::wait : fate::reject;
  };
  for (int kind = 0; kind <= static_cast<int>(input_kind::forwarded); ++kind)
    for (int number = 0; number <= static_cast<int>(turn_result::quota_full); ++number) {
      INFO("kind ", kind, ", result ", number);
      const auto result = static_cast<turn_result>(number);
      rig a{1}, from{2}, absent{4};
      a.limits.unsent_bytes = 100'000;
      a.limits.unsent_reserve_bytes = 10'000;
      a.boot();
      if (result == turn_result::outbox_full) {
        REQUIRE(a.machine->begin());
        a.send(absent.id, 45'000);
        REQUIRE(a.end_turn());
      }
      bring(a, from, static_cast<input_kind>(kind));
      if (result == turn_result::succeeded) {
        REQUIRE(a.end_turn());
        a.pass(outbox_retry_max_ms);
        CHECK((!a.next() && a.count(row_kind::set_aside) == 0));
        continue;
      }
      if (result == turn_result::outbox_full) {
        a.send(absent.id, 60'000);
        REQUIRE_FALSE(a.end_turn());
      }
      if (result == turn_result::declined) a.machine->set_outcome(request_outcome::failed);
      a.machine->abort(result == turn_result::quota_full ? errc::table_full : errc::bad_value,
                       result == turn_result::threw);
      CHECK(seen_at(a) == fate_of(static_cast<input_kind>(kind), result));
    }
}

TEST_CASE("turns: an input whose turn can never fit fails at once, and does not wait") {
  for (int number = 0; number <= static_cast<int>(input_kind::forwarded); ++number)
    for (const bool is_sent : {true, false}) {
      INFO("kind ", number, ", is sent ", is_sent);
      const auto kind = static_cast<input_kind>(number);
      rig a{1}, from{2}, absent{4}, other{5};
      a.limits.unsent_bytes = a.limits.unsent_reserve_bytes = a.quota_bytes = 100'000;
      a.boot();
      REQUIRE(a.machine->begin());
      a.send(other.id, 1); // so the outbox is never empty
      REQUIRE(a.end_turn());
      bring(a, from, kind);
      for (int i = 0; i < 100 && is_sent; ++i) a.send(absent.id, 1000);
      const auto why = is_sent ? a.machine->commit() : a.machine->put("all", bytes(100'000));
      REQUIRE(why.code() == (is_sent ? errc::too_long : errc::table_full));
      a.machine->abort(why.error(), false);
      a.pass(outbox_retry_max_ms);
      CHECK_FALSE(a.next());
      const auto reported = a.count(row_kind::set_aside) + scan_unhandled_events(a.rows())->size();
      CHECK(reported == (kind == input_kind::unreliable ? 0 : 1));
      CHECK(a.count(row_kind::dead_letter) == (fates_of(kind).failed == fate::dead_letter ? 1 : 0));
    }
}

TEST_CASE("turns: a turn keeps no message beyond the first one that an empty outbox would refuse") {
  rig a{1}, b{2};
  a.limits.unsent_bytes = 200 * unsent_overhead_bytes;
  a.boot();
  for (const std::size_t count : {1000, 100}) {
    a.machine->push({inbound{plain_message(b, a)}});
    REQUIRE(a.machine->begin_next());
    for (std::size_t i = 0; i < count; ++i) a.send(b.id, 0);
    CHECK(a.machine->take_ready().discarded.size() == count - 100);
    CHECK(a.end_turn() == (count == 100));
  }
}

TEST_CASE("turns: a turn stores and sends no more than the node's memory allows") {
  rig a{1}, b{2};
  a.limits.fit_into(64 << 20);
  a.boot();
  REQUIRE(a.machine->begin());
  for (int i = 0; i < 10; ++i) REQUIRE(a.machine->put(std::to_string(i), bytes(900'000)));
  SUBCASE("the rest is sent") {
    for (int i = 0; i < 10; ++i) a.send(b.id, 900'000);
  }
  SUBCASE("the rest is stored") {
    for (int i = 10; i < 18; ++i) REQUIRE(a.machine->put(std::to_string(i), bytes(900'000)));
    CHECK(a.machine->put("last", bytes(900'000)).code() == errc::too_long);
  }
  CHECK(a.machine->commit().code() == errc::too_long);
}

namespace {

/// An engine that subscribes to one topic.
struct subscriber : rig {
  subscriber() : rig{1} { subscribe(); }

  void subscribe() { REQUIRE((machine->begin() && machine->subscribe(topic, 0) && end_turn())); }

  turn_event event(std::uint64_t number, const identity& publisher) const {
    return {topic, publisher, shared_bytes{bytes(100)}, true, 1, number, now_ms, true};
  }

  void fail_next() {
    REQUIRE(next());
    machine->abort({errc::engine_error, "a bug"}, false);
    perform();
  }

  void retry(std::uint64_t number) {
    REQUIRE(machine->run_between_turns([=, this](turn_machine& m) { return m.retry_event(event(number, topic)); }));
    perform();
  }

  /// Returns how many events can be retried, and how many have been displaced.
  std::pair<std::uint64_t, std::uint64_t> recorded() {
    std::pair<std::uint64_t, std::uint64_t> counts;
    for (const auto& record : scan_unhandled_events(rows()).value())
      (record.has_places() ? counts.first : counts.second) += record.count;
    return counts;
  }

  identity topic = key_pair::generate(random).identity();
};

} // namespace

TEST_CASE_FIXTURE(subscriber, "turns: a retried event leaves its record in the turn that handles it, and only once") {
  for (const std::uint64_t number : {1, 2, 3}) {
    machine->push(event(number, topic));
    fail_next();
  }
  CHECK(count(row_kind::set_aside) + count(row_kind::dead_letter) + count(row_kind::share) == 0);
  retry(2);
  REQUIRE(next());
  boot(); // a crash during its turn
  subscribe();
  retry(2);
  fail_next();
  CHECK(recorded().first == 3);
  retry(2);
  retry(2);
  REQUIRE((next() && end_turn()));
  CHECK_FALSE(next());
  const auto runs = *runs_of(rows(), scan_unhandled_events(rows())->at(0));
  CHECK(runs == std::vector<chain_range>{{{topic, 1}, 1, 1}, {{topic, 1}, 3, 3}});
  CHECK(machine->place_in(topic)->cursor.mark_of({topic, 1}) == 3);
}

TEST_CASE_FIXTURE(subscriber, "turns: a publisher's skipped events displace only its own, and those are counted") {
  const auto flooder = key_pair::generate(random).identity();
  machine->push(event(1, topic));
  fail_next();
  for (std::uint64_t run = 1; run <= unhandled_runs_max + 5; ++run) {
    machine->push(event(2 * run, flooder));
    fail_next();
  }
  CHECK(recorded() == std::pair<std::uint64_t, std::uint64_t>{unhandled_runs_max + 1, 5});
  CHECK(*is_unhandled(rows(), topic, {{topic, 1}, 1}));
  CHECK_FALSE(*is_unhandled(rows(), topic, {{flooder, 1}, 10}));
  CHECK(*is_unhandled(rows(), topic, {{flooder, 1}, 12}));
}

TEST_CASE_FIXTURE(subscriber, "turns: too many publishers displace the idlest record, whose events are counted") {
  machine->push(event(1, topic));
  fail_next();
  pass(1000);
  for (std::size_t i = 0; i < unhandled_records_max; ++i) {
    machine->push(event(1, key_pair::generate(random).identity()));
    fail_next();
  }
  CHECK(recorded() == std::pair<std::uint64_t, std::uint64_t>{unhandled_records_max, 1});
  CHECK_FALSE(*is_unhandled(rows(), topic, {{topic, 1}, 1}));
  CHECK(count(row_kind::index) == (2 * unhandled_records_max) + 1);
}

TEST_CASE_FIXTURE(subscriber,
                  "turns: an event that release 0.10 has stored is retried, and kept if it still fits no handler") {
  disk[row_key(row_kind::set_aside, sortable(0))] =
      encode_array(1U, now_ms, topic, to_bytes("no handler"), bytes(3), 77U, topic);
  boot();
  REQUIRE(machine->take_dead_letter_between_turns(77, true));
  perform();
  const auto retried = next();
  REQUIRE((retried && retried->message.destination == topic && retried->message.body.size() == 3));
  machine->set_unreadable({errc::schema_mismatch, "no handler"});
  REQUIRE(end_turn());
  CHECK(scan_dead_letters(rows(), 0, 10)->size() == 1);
}

TEST_CASE("turns: an order that asks two objects writes no row that it erases in the same commit") {
  const auto rows_per_order = [](std::size_t orders) {
    rig a{1}, caller{2};
    std::map<std::string, std::uint64_t> promises;
    std::size_t counted = 0;
    const auto handle = [&](const envelope& m) {
      if (is_object_message(m)) {
        const auto key = decode_object_message(m.body.view())->key;
        a.use_object([&](turn_objects& o) { REQUIRE((o.answer(key, promises[key], {}) && o.done())); }, {}, key);
      } else if (m.source == a.id) {
        a.use_object([](turn_objects&) {}, bytes(1), "counter " + std::to_string(++counted));
        auto answer = reply_to(a.id, m, shared_bytes{bytes{std::byte{0x90}}});
        answer.reliable = true;
        a.machine->send(std::move(answer));
      } else {
        const auto key = std::to_string(m.id);
        const auto begin_order = [&](turn_objects& o) {
          promises[key] = *o.promise();
          ask(o, a.id, 2);
        };
        a.use_object(begin_order, bytes(1), key);
      }
    };
    for (auto request = reliable_request(caller, a); request.message.id < 77 + orders; ++request.message.id)
      a.receive(request, caller.id);
    for (int round = 0; round < 4; ++round) {
      while (const auto in = a.machine->begin_next()) {
        handle(in->message);
        REQUIRE(a.machine->commit());
      }
      a.perform();
      for (const auto& p : std::exchange(a.sent, {})) {
        if (!p.reliable) continue;
        if (p.message.destination == a.id) a.receive(p, a.id);
        answer outcome;
        outcome.token = p.token;
        if (p.message.kind == message_kind::ask) outcome.body = acceptance_of(a.id, p.message).message.body;
        a.machine->settle({outcome});
      }
    }
    a.pass(lazy_write_ms);
    REQUIRE(a.count(row_kind::object) == 2 * orders);
    REQUIRE(a.count(row_kind::unsent) + a.count(row_kind::timer) == 0);
    return a.written_rows / orders;
  };
  CHECK(rows_per_order(1) <= 37);
  CHECK(rows_per_order(64) <= 26);
}

TEST_CASE("turns: the marks of a node's former senders make room for its new ones, and what they covered is in doubt") {
  rig a{1}, node{2};
  std::uint64_t senders = 0;
  const auto send_as = [&](std::uint64_t sender, std::uint64_t number) {
    std::array<std::byte, 32> key{};
    std::memcpy(key.data(), &sender, sizeof sender);
    inbound in{plain_message(node, a)};
    in.message.source = identity::trusted(identity_kind::individual, key);
    in.message.sent_ms = a.now_ms;
    in.message.body = shared_bytes{hanse::encode(call_header{.position = {number}})};
    in.delivery = stream_ref{in.message.source, a.id, 1, 1};
    in.sender_node = {node.id, true};
    a.machine->push({std::move(in)});
    const bool is_handled = a.machine->begin_next() && a.machine->commit();
    a.perform();
    return is_handled;
  };
  const auto first_number = a.now_ms * 1000;
  while (send_as(senders, first_number + senders)) ++senders;
  CHECK(senders == durable_senders_max / 2);
  CHECK(a.results.back() == errc::table_full);
  a.pass(600'000);
  CHECK(send_as(senders, a.now_ms * 1000));
  a.boot();
  CHECK_FALSE(send_as(0, first_number));
  CHECK(a.results.back() == errc::in_doubt);
}

TEST_CASE("turns: the messages that an operator drops leave half of the engine's quota free") {
  rig a{1}, absent{2};
  a.quota_bytes = 1'000'000;
  a.boot();
  REQUIRE(a.machine->begin());
  for (int i = 0; i < 15; ++i) a.send(absent.id, 100'000);
  REQUIRE(a.end_turn());
  REQUIRE(a.machine->run_between_turns([&](turn_machine& m) { return m.drop_holdings(absent.id); }));
  for (int i = 0; i < 20; ++i) a.pass(100);
  CHECK(a.count(row_kind::unsent) == 0);
  CHECK(a.count(row_kind::dead_letter) == 4);
  REQUIRE(a.machine->begin());
  CHECK(a.machine->put("stock", bytes(400'000)));
}

TEST_CASE("turns: a message that the node's memory could not carry is refused when it is sent") {
  rig a{1}, b{2};
  a.limits.fit_into(64 << 20);
  a.boot();
  for (const std::size_t size : {2'000'000, 2'100'000}) {
    auto body = hanse::encode(call_header{.position = {1}});
    body.resize(size);
    auto p = note_to(a.id, b.id, files, shared_bytes{std::move(body)});
    p.reliable = true;
    REQUIRE(a.machine->begin());
    a.machine->send(std::move(p));
    CHECK(a.machine->commit().code() == (size < (2 << 20) ? errc::none : errc::too_long));
  }
}

} // namespace turn_machine_test
