// See port.hpp.
#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/internal/sinks.hpp"
#include "hanse/actors/durable/internal/turn_replies.hpp"
#include "hanse/actors/engine/bodies/error_encoding.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/port.hpp"

namespace hanse {
namespace {

std::size_t held_cost(const post& p) {
  return p.message.body.size() + sizeof(post);
}

std::shared_ptr<internal::reply_channel> replies_of(const node_core& core, std::shared_ptr<durable_engine> turns) {
  if (turns) return std::make_shared<internal::turn_replies>(std::move(turns));
  return std::make_shared<internal::direct_replies>(core.posts);
}

} // namespace

expected<std::shared_ptr<program_port>> program_port::open(node& host, const engine_options& options,
                                                           bool commits_first) {
  HANSE_TRY(auto turns, commits_first ? durable_engine::open(host.core(), options) : std::shared_ptr<durable_engine>{});
  return std::make_shared<program_port>(host, options, std::move(turns));
}

program_port::program_port(node& host, const engine_options& options, std::shared_ptr<durable_engine> turns)
    : core_(host.core()), key(*options.key), context(core_, options), turns(std::move(turns)),
      calls(core_->proxies, key.identity(), numbers_), replies_(replies_of(*core_, this->turns)) {}

// --- the callee's end ---

void program_port::take(caf::message& content, const listener& l) {
  batch host{*this};
  if (content.match_elements<stop_atom, caf::error>()) return l.stop();
  if (content.match_elements<tick_atom>()) return calls.tick([] { return true; }, host);
  if (!content.match_elements<std::vector<inbound>>()) return;
  auto messages = std::move(content.get_mutable_as<std::vector<inbound>>(0));
  internal::mutex_lock guard{mutex_};
  const auto rules = access_;
  guard.unlock();
  calls.receive(messages, host, rules);
  turns ? turns->machine()->push(std::move(messages)) : l.take(std::move(messages));
}

expected<unit> program_port::advertise(engine_entry entry, listener l) {
  const bool is_first = !gateway_;
  const auto gateway = is_first
                           ? internal::make_sink(core_->system, [self = shared_from_this(), l = std::move(l)](
                                                                    caf::message& content) { self->take(content, l); })
                           : gateway_.lock();
  if (!gateway) return error{errc::cancelled, "the engine was stopped"};
  if (is_first) gateway_ = caf::weak_actor_ptr{calls.ticked = gateway.get()};
  entry.is_in_program = true;
  entry.gateway = gateway;
  entry.figures = [figures = calls.figures] { return figures->read(); };
  if (turns) turns->describe(entry);
  if (!is_first) entry.streams.clear(); // those of the router are further on
  internal::mutex_lock guard{mutex_};
  access_ = entry.access;
  guard.unlock();
  return internal::ask<unit>(*core_, core_->router, add_engine_atom_v, std::move(entry));
}

internal::open_request program_port::request_of(const inbound& in, std::string_view handler) const {
  internal::open_request r{internal::open_call_of(in, in.message.body.size()), replies_};
  r.needs_outcome = in.needs_outcome;
  if (handler.empty()) return r;
  r.figures = &calls.figures->of(handler);
  r.figures->count_call();
  if (r.arrived_us == 0) r.arrived_us = core_->services->now_us();
  return r;
}

void program_port::warn_of_refusal(const identity& sender, const error& why) const {
  core_->proxies->warn("message_refused", sender, to_string(why));
}

expected<unit> program_port::grant(const identity& party, std::vector<std::string> handlers) const {
  const internal::turn_scope scope{turns.get()};
  return internal::grant(*core_, key.identity(), party, std::move(handlers), turns != nullptr);
}

// --- the caller's end ---

caf::strong_actor_ptr program_port::sink_for_answers(std::function<void(std::vector<answer>&)> take) const {
  return internal::make_sink(core_->system, [take = std::move(take)](caf::message& content) {
    if (content.match_elements<std::vector<answer>>()) take(content.get_mutable_as<std::vector<answer>>(0));
  });
}

void program_port::send(post p, const refusal& refused, compat::host_type* host) {
  internal::mutex_lock guard{mutex_};
  auto* const queue = held_.find(p.message.destination);
  if (!queue && p.message.body.size() <= body_size_max) {
    guard.unlock();
    core_->posts->add(std::move(p), host);
    return;
  }
  if (held_bytes_ + held_cost(p) > client_held_bytes_max) {
    guard.unlock();
    return refused(p.token, {errc::queue_full, "too many large messages of this program are on their way"});
  }
  held_bytes_ += held_cost(p);
  if (queue) return queue->push_back({std::move(p), refused});
  held_.block(p.message.destination);
  guard.unlock();
  transmit({std::move(p), refused}, host);
}

/// Precondition: the message is large, and blocks its queue.
void program_port::transmit(held_post next, compat::host_type* host) {
  const auto& p = next.message;
  auto done = [self = shared_from_this(), refused = std::move(next.refused), token = p.token, cost = held_cost(p),
               size = p.message.body.size(), to = p.message.destination](const error& why, compat::host_type* later) {
    if (why != errc::none) refused(token, internal::error_of_pieces(why, size));
    self->release(to, cost, later);
  };
  internal::post_in_pieces(core_->proxies->outlet(), std::move(next.message), std::move(done), host);
}

/// Sends the messages that have waited, up to the next large one.
void program_port::release(const identity& receiver, std::size_t cost, compat::host_type* host) {
  while (true) {
    internal::mutex_lock guard{mutex_};
    held_bytes_ -= cost;
    auto next = held_.release(receiver);
    guard.unlock();
    if (!next) return;
    if (next->message.message.body.size() > body_size_max) return transmit(*std::move(next), host);
    cost = held_cost(next->message);
    core_->posts->add(std::move(next->message), host);
  }
}

bool has_come_in_pieces(const answer& a) {
  return !a.fault && split_call(a.body.view()).arguments.empty();
}

shared_bytes take_results(const node& host, answer& a) {
  if (split_call(a.body.view()).header.empty()) return a.body;
  const auto call = internal::read_call(a.body.view());
  if (call && call->header.kind == call_kind::failure) {
    a.fault = from_caf(internal::decode_error(call->arguments));
    return {};
  }
  if (call && !call->header.transfer) return a.body.slice(call->arguments);
  auto large = call ? host.core()->proxies->pieces.take(call->header.transfer) : call.error();
  if (large) return shared_bytes{std::move(large->body)};
  a.fault =
      fault_of({errc::in_doubt, "the request was handled, but its answer cannot be read: " + to_string(large.error())});
  return {};
}

} // namespace hanse
