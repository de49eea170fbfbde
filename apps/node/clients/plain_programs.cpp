// See plain_programs.hpp.
#include "hanse/node/clients/plain_programs.hpp"

#include "hanse/actors/base/locks.hpp"
#include "hanse/node/clients/client_lines.hpp"
#include "hanse/node/clients/program_calls.hpp"
#include "hanse/node/clients/program_quorums.hpp"
#include "hanse/node/commands/json_body.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

/// Writes to the program: the answers that the router gives it, and after a tick_atom the calls that wait.
using client_actor = caf::typed_actor<caf::result<void>(tick_atom), caf::result<void>(std::vector<answer>),
                                      caf::result<void>(stop_atom, caf::error)>;

/// Translates between lines of the program and messages of the node. One thread reads the program's lines, and another
/// one runs the engine's actor. Only that actor waits while the program's socket is full.
class plain_engine final : public program_engine {
public:
  plain_engine(const node_parts& n, std::shared_ptr<program_port> opened, bool as_msgpack, bool lasts)
      : program_engine(std::move(opened), as_msgpack), host_(*n.node), topics_(*n.topics), id_(port->key.identity()),
        lasts_(lasts), calls_(std::make_shared<program_calls>(host_, port, as_msgpack)) {}

  /// No call reaches the program before the line that announces the engine.
  expected<unit> attach(const control_request& program, const host_engine_request& request,
                        engine_entry entry) override {
    program_ = &program;
    is_announced_ = false;
    internal::mutex_lock guard{mutex_};
    asked_.clear();
    guard.unlock();
    lost_answers_.clear();
    quorums_.clear();
    actor_ = spawn();
    answers_ = port->sink_for_answers([actor = actor_, memory = program.memory->shared_from_this()](auto& answers) {
      count_answers(answers, *memory);
      compat::anon_send(actor, std::move(answers));
    });
    calls_->attach({std::from_range, request.handlers}, [actor = actor_] { compat::anon_send(actor, tick_atom_v); });
    auto line = announcement_of(host_, id_);
    line.handler_rules = handlers_with_rules(entry.access.get());
    line.takes_begun = line.takes_idempotency_keys = line.takes_traces = true;
    line.calls_max = client_own_calls_max;
    entry.engine = caf::actor_cast<caf::strong_actor_ptr>(actor_);
    HANSE_CHECK(port->advertise(std::move(entry), {std::bind_front(&program_calls::add, calls_),
                                                   std::bind_front(&program_calls::end, calls_)}));
    has_started = program_->progress(message_of(line));
    is_announced_ = true;
    compat::anon_send(actor_, tick_atom_v);
    return ok();
  }

  error run() override {
    auto unfinished = SIZE_MAX;
    auto give_up = steady_time::max();
    while ((unfinished != 0 && steady_now() < give_up) || !successor.leave()) {
      const auto line = program_->input(steady_now() + client_poll_interval);
      if (!line && line.error() != errc::timed_out) return line.error();
      if (calls_->has_ended()) return engine_stopped();
      const auto taken = line ? take(*line) : ok();
      send();
      if (!taken) return taken.error();
      if (!successor.is_asked()) {
        if (std::exchange(unfinished, SIZE_MAX) != SIZE_MAX) calls_->resume();
        give_up = steady_time::max();
      } else if (const auto left = calls_->hold(); std::exchange(unfinished, left) != left) {
        give_up = steady_now() + handover_timeout;
      }
    }
    return {};
  }

  void detach() override {
    calls_->detach();
    stop_and_await(host_, actor_, internal::closed_reason());
  }

  void end(bool) override {
    const bool is_removed = calls_->has_ended(); // it may have its next life by now
    calls_->end();
    stop_and_await(host_, actor_, is_removed ? internal::closed_reason() : caf::error{});
  }

private:
  client_actor spawn() {
    return spawn_for_program(host_.system(), [this](client_actor::pointer self) {
      compat::ignore_stray_errors(self);
      return client_actor::behavior_type{
          [this](tick_atom) {
            write_lost_answers();
            write_calls();
          },
          [this](std::vector<answer>& answers) { write_answers(answers); },
          [self](stop_atom, const caf::error& reason) { self->quit(reason); },
      };
    });
  }

  // --- in the actor's thread; a write that fails also ends the program's input ---

  /// One line at a time, so that answers need not wait for all calls.
  void write_calls() {
    if (!is_announced_) return;
    const auto turn = calls_->has_large_call() ? program_->await_turn() : memory_share::hold{};
    if (auto calls = calls_->next_line(); !calls.empty()) write({.calls = std::move(calls)});
  }

  void write_answers(std::vector<answer>& answers) {
    std::vector<answer_for_program> items;
    std::size_t size = 0;
    for (auto& a : answers) {
      const auto turn = has_come_in_pieces(a) ? program_->await_turn() : memory_share::hold{};
      auto results = a.fault ? shared_bytes{} : take_results(host_, a); // also without a turn, to free its pieces
      if (!turn) {
        a.fault = internal::lost_answer(turn.error());
        if (lost_answers_.empty()) tick_later();
        lost_answers_.push_back(describe_answer(a, {}));
      } else {
        size += results.size();
        items.push_back(describe_answer(a, std::exchange(results, {}).view()));
      }
      if (items.empty() || (size <= client_line_bytes && &a != &answers.back())) continue;
      write({.answers = std::exchange(items, {})});
      size = 0;
    }
  }

  /// A write would wait for the stalled program, while the pieces of its later answers kept others out.
  void write_lost_answers() {
    if (lost_answers_.empty()) return;
    if (!program_->await_turn()) return tick_later();
    write({.answers = std::exchange(lost_answers_, {})});
  }

  void tick_later() { host_.services().tick_later(caf::actor_cast<caf::weak_actor_ptr>(actor_), 1000); }

  /// Frees the line before its message is encoded, so that a large body is in memory only twice.
  void write(line_for_program&& line) {
    auto message = message_of(line);
    line = {};
    if (!program_->progress(std::move(message))) calls_->hold(); // or further calls would count as in doubt
  }

  answer_for_program describe_answer(const answer& a, byte_view results) {
    internal::mutex_lock guard{mutex_};
    const auto asked = asked_.extract(a.token);
    guard.unlock();
    if (auto* watcher = internal::engine_watcher::current; watcher && a.token != 0) watcher->gives_outcome(id_, a.id);
    answer_for_program made;
    if (a.token != 0) made.id = a.token;
    if (as_msgpack && asked && a.from && a.from != asked.mapped()) made.from = a.from;
    if (a.fault)
      made.error = fault_for_program(*a.fault);
    else if (auto body = body_for_program(results, as_msgpack))
      made.results = *std::move(body);
    else
      made.error = fault_for_program({body.code(), body.error().detail, 0, {}, request_outcome::in_doubt});
    return made;
  }

  // --- in the thread that reads ---

  void send() {
    if (posts_.empty()) return;
    const program_port::refusal refused = [actor = actor_](std::uint64_t id, const error& why) {
      auto fault = fault_of(why);
      fault.outcome = request_outcome::unhandled; // at most its pieces have left
      compat::anon_send(actor, std::vector<answer>{failed(id, std::move(fault))});
    };
    program_port::batch batch{*port};
    for (auto& p : std::exchange(posts_, {})) port->send(std::move(p), refused, batch);
  }

  void add_answer(answer a) { compat::anon_send(actor_, std::vector<answer>{std::move(a)}); }

  expected<unit> take(const json& message) {
    HANSE_TRY(auto line, read_of_program<line_of_program>(message));
    for (const auto& event : line.events) port->context.event(event.name, fields_of_event(event));
    for (auto& g : line.grants) HANSE_CHECK(port->grant(g.party, std::move(g.handlers)));
    calls_->take(line);
    for (const auto& verdict : line.verdicts) in_actor([this, verdict] { quorums_.take(verdict); });
    for (auto& call : line.calls)
      HANSE_CHECK(call.sign ? take_statement(call) : call.quorum ? take_quorum(call) : take_call(call));
    return ok();
  }

  expected<unit> take_statement(call_of_program& call) {
    if (call.id == 0) return error{errc::bad_value, "a call with \"sign\" needs an id"};
    auto body = sign_for_program(port->key, *call.sign, std::move(call.arguments));
    add_answer(body ? succeeded(call.id, *std::move(body)) : failed(call.id, fault_of(body.error())));
    return ok();
  }

  static answer succeeded(std::uint64_t id, bytes results) {
    answer done;
    done.token = id;
    done.body = shared_bytes{std::move(results)};
    return done;
  }

  void in_actor(std::function<void()> work) {
    internal::run_in(caf::actor_cast<caf::strong_actor_ptr>(actor_), internal::with_present_cause(std::move(work)));
  }

  expected<unit> take_quorum(call_of_program& call) {
    if (call.id == 0) return error{errc::bad_value, "a call to a quorum needs an id"};
    auto made = make_post(call);
    send(); // the program's earlier calls go first
    if (!made) add_answer(failed(call.id, fault_of(made.error())));
    if (made)
      in_actor([this, request = *std::move(made), wanted = *std::move(call.quorum)] {
        quorums_.start(caf::actor_cast<caf::strong_actor_ptr>(actor_), request, wanted);
      });
    return ok();
  }

  /// Sends a call of the program. If it is wrong, the program gets the error as its answer, and other calls go on.
  expected<unit> take_call(call_of_program& call) {
    const auto id = call.id;
    auto made = make_post(call);
    internal::mutex_lock guard{mutex_};
    if (asked_.contains(id)) return error{errc::bad_value, "the call " + std::to_string(id) + " is still open"};
    if (asked_.size() >= client_own_calls_max) made = error{errc::queue_full, "too many calls wait for their answers"};
    const bool is_large = made && is_large_event(made->message);
    if (made && !is_large && id != 0) asked_.emplace(id, made->message.destination);
    guard.unlock();
    if (!made)
      add_answer(failed(id, fault_of(made.error())));
    else if (is_large)
      publish_large(made->message, id);
    else
      posts_.push_back(*std::move(made));
    return ok();
  }

  static bool is_large_event(const envelope& m) {
    return m.body.size() > body_size_max && is_event_protocol(m.protocol);
  }

  /// Publishes an event that is too large for the router.
  void publish_large(const envelope& m, std::uint64_t id) {
    send();
    const auto published = topics_.publish(m.destination, m.body, id_);
    if (!published) return add_answer(failed(id, fault_of(published.error())));
    if (id == 0) return;
    msgpack_writer nothing;
    nothing.array(0);
    add_answer(succeeded(id, std::move(nothing).take()));
  }

  expected<post> make_post(call_of_program& call) {
    const auto id = call.id;
    HANSE_TRY(auto p, maker_.make(id_, call.to, call.protocol, std::move(call.arguments), program_->memory));
    p.message.ttl_ms =
        call.timeout_ms >= 1 ? static_cast<std::uint32_t>(std::min<double>(call.timeout_ms, ttl_max_ms)) : 1;
    p.reliable = call.reliable;
    p.hedged = call.hedged;
    if (call.traceparent) HANSE_CHECK(join_trace(p, *call.traceparent, host_.services()));
    if (id != 0) {
      p.message.kind = message_kind::ask;
      p.token = id;
      p.reply_to = answers_;
    }
    if (const auto& key = call.idempotency_key) {
      if (!key->is_number_unsigned() || *key == 0 || key->get<std::uint64_t>() > wire_number_max)
        return error{errc::bad_value, "an idempotency key is a whole number from 1 to 2^63 - 1"};
      if (id == 0) return error{errc::bad_value, "only a request takes an idempotency key; give the call an id"};
      HANSE_CHECK(internal::check_caller_with_key(lasts_, "call from an engine that has a name, in Python with "
                                                          "`(await node.engine(name=\"shop\")(object())).remote(…)`"));
      if (is_large_event(p.message)) // the router, which refuses the others, does not see this event
        return error{errc::constraint, "an idempotency key is for one engine: a topic publishes each repetition"};
      p.message.set_idempotency_key(key->get<std::uint64_t>());
    }
    return p;
  }

  node& host_;
  node_topics& topics_;
  const identity id_;
  const bool lasts_;
  const std::shared_ptr<program_calls> calls_;
  const control_request* program_ = nullptr;     ///< it changes only while there is no actor
  std::vector<answer_for_program> lost_answers_; ///< only the actor's thread uses them
  program_quorums quorums_{host_, as_msgpack,    ///< likewise
                           [this](answer_for_program a) { write({.answers = std::vector{std::move(a)}}); }};
  client_actor actor_;
  caf::strong_actor_ptr answers_; ///< passes them to `actor_`, whose mailbox has no bound
  post_maker maker_;
  std::atomic<bool> is_announced_ = false;
  std::vector<post> posts_; ///< of the line that is being read
  internal::checked_mutex mutex_;
  std::unordered_map<std::uint64_t, identity>
      asked_ HANSE_GUARDED_BY(mutex_); ///< the destinations of the program's open calls
};

} // namespace

std::shared_ptr<program_engine> make_plain_engine(const node_parts& n, std::shared_ptr<program_port> port,
                                                  bool as_msgpack, bool lasts) {
  return std::make_shared<plain_engine>(n, std::move(port), as_msgpack, lasts);
}

} // namespace hanse::app
