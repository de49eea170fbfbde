// See session.hpp.
#include "hanse/actors/engine/sessions/session.hpp"

#include "hanse/actors/engine/bodies/error_encoding.hpp"
#include "hanse/crypto/signatures/signature.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr std::size_t session_charge_step = 64 * 1024; ///< smaller: senders take the lock of the resources more often
constexpr std::size_t session_frame_head_max = 512;    ///< bytes, with the frame of a signer before it
/// A sender that waits with when_sent goes on while its node has at most so many bytes in mailboxes here, and all peers
/// together fill at most this part of the bound. The rest of the bound is for the batches that they send next.
constexpr std::size_t session_lead_bytes_max = std::size_t{32} << 20, session_lead_part = 8;

/// Half of what a stream has room for, so that the node's other reliable messages to the peer fit, too.
std::size_t session_window(const capacity& limits) {
  return std::min(reliable_queue_bytes_max, limits.sent_stream_bytes.size() / 4) / 2;
}

} // namespace

// --- session_resources ---

session_resources::session_resources(services_ptr services, router_actor router, std::size_t memory_bytes)
    : services(std::move(services)), router_(std::move(router)), memory_bytes_(memory_bytes),
      shares_(memory_bytes != 0 ? memory_bytes : foreign_session_bytes_max) {}

expected<unit> session_resources::charge(const identity& peer, bool is_own, std::size_t size) {
  const bool is_established = services->capacity().nodes->is_established(peer);
  const mutex_lock guard{mutex_};
  const bool fits = is_own ? memory_bytes_ == 0 || shares_.used() + size <= memory_bytes_
                           : shares_.has_room(peer, size, is_established);
  if (!fits)
    return error{errc::queue_full,
                 "the session has ended, because " + std::to_string((shares_.held(peer) + size) >> 20) +
                     " MiB of its messages wait at the node " + to_short_string(services->self) + ", which exceeds " +
                     (is_own ? "" : "a peer's share of ") +
                     "that node's bound on memory; slow the sender with when_sent, or raise hanse.memory-bytes"};
  shares_.restore(peer, size);
  return ok();
}

void session_resources::give_back(const identity& peer, std::size_t size) {
  const mutex_lock guard{mutex_};
  shares_.give_back(peer, size);
}

bool session_resources::has_spare_capacity(const identity& peer) {
  const auto bound = memory_bytes_ != 0 ? memory_bytes_ : foreign_session_bytes_max;
  const mutex_lock guard{mutex_};
  return shares_.held(peer) <= session_lead_bytes_max && shares_.used() <= bound / session_lead_part;
}

void session_resources::add_key(const key_pair& key) {
  const mutex_lock guard{mutex_};
  keys_.insert_or_assign(key.identity(), key);
}

void session_resources::remove_key(const identity& engine) {
  const mutex_lock guard{mutex_};
  keys_.erase(engine);
}

std::optional<key_pair> session_resources::key_of(const identity& source) {
  const mutex_lock guard{mutex_};
  const auto found = keys_.find(source);
  return found == keys_.end() ? std::nullopt : std::optional{found->second};
}

void session_resources::note_ready(std::shared_ptr<session> ready, compat::host_type* host) {
  mutex_lock guard{mutex_};
  ready_.push_back(std::move(ready));
  const bool is_first = ready_.size() == 1;
  guard.unlock();
  if (is_first) wake_router(host);
}

void session_resources::wake_router(compat::host_type* host) const {
  compat::deliver(router_, nullptr, caf::make_message_id(), caf::make_message(flush_atom_v), host);
}

std::vector<std::shared_ptr<session>> session_resources::take_ready() {
  const mutex_lock guard{mutex_};
  return std::exchange(ready_, {});
}

// --- hold_back_queue ---

void hold_back_queue::block() {
  const mutex_lock guard{mutex_};
  ++blockers_;
}

/// The queue stays blocked until it is empty, so that no other thread overtakes what waits.
void hold_back_queue::resume(compat::host_type* host) {
  mutex_lock guard{mutex_};
  while (blockers_ == 1 && !waiting_.empty()) {
    auto next = std::move(waiting_.front());
    waiting_.pop_front();
    guard.unlock();
    std::exchange(next, {})(host);
    --resources_->held_back;
    guard.lock();
  }
  --blockers_;
}

void hold_back_queue::run_in_order(work next, compat::host_type* host) {
  mutex_lock guard{mutex_};
  if (blockers_ != 0) {
    ++resources_->held_back;
    return waiting_.push_back(std::move(next));
  }
  guard.unlock();
  next(host);
}

// --- sending ---

session::session(std::shared_ptr<session_resources> resources, const identity& peer, std::shared_ptr<session> via,
                 std::shared_ptr<hold_back_queue> queue, bool is_own, bool waits_for_hello)
    : connection(peer, via != nullptr, is_own), queue(std::move(queue)), until_hello(resources),
      resources_(std::move(resources)), waits_for_hello_(waits_for_hello),
      machine_(resources_->services->random().next_u64() | 1, session_window(resources_->services->capacity())) {
  if (via) route.forwarders.push_back(via);
  route.via = std::move(via);
  if (waits_for_hello) until_hello.block();
}

session::~session() {
  resources_->give_back(peer, charged_);
}

/// `write` adds a frame of `size` bytes in the name of `source`, which is none for the node. It runs under the lock.
template <class Add>
expected<unit> session::add(const identity& source, std::size_t size, compat::host_type* host, Add write) {
  mutex_lock guard{mutex_};
  if (broken_.code != errc::none) return broken_;
  if (const auto needed = machine_.unconfirmed_bytes() + size + session_frame_head_max; needed > charged_) {
    const auto more = needed - charged_ + session_charge_step;
    if (auto charged = resources_->charge(peer, is_own, more); !charged) {
      broken_ = charged.error();
      notify_router(guard, host);
      return charged;
    }
    charged_ += more;
  }
  // Reading the clock would cost a small message as much as the rest. Only the first frame of a chunk needs the time.
  const auto now = [this] { return resources_->services->now_ms(); };
  if (source && !own_signers_.contains(source)) HANSE_CHECK(sign_for(source, now()));
  write(now);
  notify_router(guard, host);
  return ok();
}

/// Lets the router know that there is work, unless it knows that. It may release the lock.
void session::notify_router(std::unique_lock<std::mutex>& guard, compat::host_type* host) {
  if (has_ended_ || std::exchange(is_router_notified_, true)) return;
  guard.unlock();
  resources_->note_ready(shared_from_this(), host);
}

/// The node signs each chunk. An engine signs once that its node speaks for it, which only the holder of its key can.
expected<unit> session::sign_for(const identity& engine, time_ms now) {
  const auto key = resources_->key_of(engine);
  if (!key) return error{errc::engine_down, "the sending engine is not on this node"};
  if (++signatures_sent_ % signers_per_session_max == 0) own_signers_.clear();
  own_signers_.insert(engine);
  const auto signature =
      sign_single(*key, statement_of_signer(resources_->services->self, peer, machine_.own_number()));
  machine_.add({.is = session_frame::kind::signer, .from = engine}, {signature}, now);
  return ok();
}

expected<unit> session::send(const session_frame& frame, parts more, compat::host_type* host) {
  auto size = frame.body.size() + frame.homes.size();
  for (const auto& part : more) size += part.size();
  const auto source = frame.is == session_frame::kind::tell ? frame.from : identity{};
  return add(source, size, host, [&](const auto& now) HANSE_REQUIRES(mutex_) { machine_.add(frame, more, now()); });
}

expected<unit> session::send_in_burst(std::uint64_t key, const session_frame& frame, byte_view header,
                                      byte_view arguments, compat::host_type* host) {
  return add(frame.from, frame.homes.size() + header.size() + arguments.size(), host,
             [&](const auto& now) HANSE_REQUIRES(mutex_) {
               if (!machine_.join_burst(key, header, arguments))
                 machine_.begin_burst(key, frame, header, arguments, now());
             });
}

expected<unit> session::ask(session_frame frame, parts more, on_answer done, compat::host_type* host) {
  auto size = frame.homes.size();
  for (const auto& part : more) size += part.size();
  return add(frame.from, size, host, [&](const auto& now) HANSE_REQUIRES(mutex_) {
    frame.number = ++last_request_;
    requests_.emplace_hint(requests_.end(), frame.number, std::move(done));
    machine_.add(frame, more, now());
  });
}

/// A frame fails only with its session, whose end the peer learns of.
void session::send_in_order(session_frame frame, compat::host_type* host) {
  if (!queue->is_blocked() && !until_hello.is_blocked()) return static_cast<void>(send(frame, {}, host));
  auto homes = to_bytes(frame.homes);
  auto last_step = [this, frame = std::move(frame), homes = std::move(homes),
                    alive = shared_from_this()](compat::host_type* later) mutable {
    frame.homes = homes;
    (void)send(frame, {}, later);
  };
  auto first_step = [this, last_step = std::move(last_step)](compat::host_type* later) mutable {
    until_hello.run_in_order(std::move(last_step), later);
  };
  queue->run_in_order(std::move(first_step), host);
}

void session::stop_waiting_for_hello(compat::host_type* host) {
  if (!std::exchange(has_greeted, true) && waits_for_hello_) until_hello.resume(host);
}

void session::ping() {
  (void)ask({.is = session_frame::kind::find}, {}, [](const answer&, auto*) {}, nullptr);
}

void session::tell_down(const actor_address& ended, const caf::error& reason, compat::host_type* host) {
  auto body = ended.ref ? encode(call_header{.kind = call_kind::down, .target = ended.ref}) : bytes{};
  append(body, encode_error(reason, is_own));
  session_frame frame{.body = shared_bytes{std::move(body)}}; // the gateway of references reads this one
  if (!ended.ref) frame = {.is = session_frame::kind::down, .from = ended.at, .body = frame.body};
  send_in_order(std::move(frame), host);
}

void session::send_answer(const envelope& answer, compat::host_type* host, byte_view homes) {
  const auto is = answer.kind == message_kind::reply ? session_frame::kind::reply : session_frame::kind::fault;
  send_in_order({.is = is, .number = answer.in_reply_to, .body = answer.body, .homes = homes}, host);
  --open_requests_;
}

bool session::introduce(const identity& engine) {
  return add(engine, 0, nullptr, [](const auto&) {}).has_value();
}

void session::forget_signer(const identity& engine) {
  const mutex_lock guard{mutex_};
  own_signers_.erase(engine);
}

void session::break_off(const error& why) {
  mutex_lock guard{mutex_};
  if (broken_.code == errc::none) broken_ = why;
  notify_router(guard, nullptr);
}

bool session::is_busy() {
  const mutex_lock guard{mutex_};
  return open_requests_ != 0 || machine_.unconfirmed_bytes() != 0;
}

bool session::may_lose_messages() {
  const mutex_lock guard{mutex_};
  return machine_.has_unconfirmed_message() || (machine_.unconfirmed_bytes() != 0 && !requests_.empty());
}

std::optional<time_ms> session::oldest_unconfirmed_ms() {
  const mutex_lock guard{mutex_};
  return machine_.oldest_ms();
}

session::ready_chunks session::take_chunks(std::uint64_t& last_token) {
  const mutex_lock guard{mutex_};
  is_router_notified_ = false;
  ready_chunks out{.chunks = {}, .broken = broken_};
  while (!is_paused_ && broken_.code == errc::none) {
    auto chunk = machine_.next_chunk(++last_token);
    if (!chunk) break;
    out.chunks.emplace_back(last_token, *std::move(chunk));
  }
  return out;
}

void session::confirm(std::uint64_t token) {
  mutex_lock guard{mutex_};
  machine_.confirm(token);
  note_confirmed(guard);
}

bool session::confirm_bytes(std::uint64_t received) {
  mutex_lock guard{mutex_};
  const auto before = machine_.unconfirmed_bytes();
  machine_.confirm_bytes(received);
  const bool has_advanced = machine_.unconfirmed_bytes() < before;
  note_confirmed(guard);
  return has_advanced;
}

void session::send_all_again() {
  mutex_lock guard{mutex_};
  machine_.send_all_again();
  notify_router(guard, nullptr);
}

/// It may release the lock.
void session::note_confirmed(std::unique_lock<std::mutex>& guard) {
  if (const auto needed = machine_.unconfirmed_bytes() + session_charge_step; charged_ > needed + session_charge_step)
    resources_->give_back(peer, std::exchange(charged_, needed) - needed);
  if (machine_.has_waiting_chunks()) notify_router(guard, nullptr);
}

bool session::pause(std::uint64_t token) {
  const mutex_lock guard{mutex_};
  return machine_.send_again(token) && !std::exchange(is_paused_, true);
}

void session::resume() {
  mutex_lock guard{mutex_};
  if (std::exchange(is_paused_, false)) notify_router(guard, nullptr);
}

// --- receiving ---

ordered_session::origin session::origin_of(const session_chunk& chunk) {
  const mutex_lock guard{mutex_};
  return machine_.origin_of(chunk);
}

expected<std::vector<session_frame>> session::receive(const session_chunk& chunk) {
  const mutex_lock guard{mutex_};
  return machine_.receive(chunk);
}

bool session::has_heard_peer() {
  const mutex_lock guard{mutex_};
  return machine_.peer_number() != 0;
}

session_chunk session::receipt() {
  const mutex_lock guard{mutex_};
  return machine_.receipt();
}

expected<bool> session::learn_homes(byte_view homes) {
  HANSE_TRY(const auto told, decode_homes(homes, process()));
  const mutex_lock guard{mutex_};
  const auto contradicts = [this](const auto& home) HANSE_REQUIRES(mutex_) {
    const auto known = homes_.find(home.first);
    return known != homes_.end() && known->second != home.second;
  };
  if (std::ranges::any_of(told, contradicts)) return false;
  homes_.insert(told.begin(), told.end());
  return true;
}

std::optional<actor_home> session::home_of(const actor_address& address) {
  const mutex_lock guard{mutex_};
  const auto found = homes_.find(address);
  return found == homes_.end() ? std::nullopt : std::optional{found->second};
}

void session::forget_homes() {
  const mutex_lock guard{mutex_};
  homes_.clear();
}

std::size_t session::incomplete_bytes() {
  const mutex_lock guard{mutex_};
  return machine_.incomplete_bytes();
}

session::on_answer session::take_request(std::uint64_t number) {
  const mutex_lock guard{mutex_};
  auto found = requests_.extract(number);
  return found ? std::move(found.mapped()) : on_answer{};
}

bool session::take_signer(const session_frame& frame) {
  signature_bytes signature;
  if (frame.body.size() != signature.size()) return false;
  std::ranges::copy(frame.body.view(), signature.begin());
  const mutex_lock guard{mutex_};
  if (!verify_single(frame.from, statement_of_signer(peer, resources_->services->self, machine_.peer_number()),
                     signature))
    return false;
  if (++signatures_taken_ % signers_per_session_max == 0) peer_signers_.clear();
  peer_signers_.insert(frame.from);
  return true;
}

bool session::has_signed(const identity& engine) {
  const mutex_lock guard{mutex_};
  return peer_signers_.contains(engine);
}

void session::take_hello(caf::node_id process) {
  const mutex_lock guard{mutex_};
  process_ = std::move(process);
}

caf::node_id session::process() {
  const mutex_lock guard{mutex_};
  return process_;
}

void session::take_welcome(caf::strong_actor_ptr spawn_server) {
  const mutex_lock guard{mutex_};
  if (!spawn_server_) spawn_server_ = std::move(spawn_server);
  is_welcomed_.notify_all();
}

expected<caf::strong_actor_ptr> session::await_spawn_server(std::chrono::milliseconds timeout) {
  mutex_lock guard{mutex_};
  if (!is_welcomed_.wait_for(guard, timeout, [this]() HANSE_REQUIRES(mutex_) { return spawn_server_ || has_ended_; }))
    return error{errc::timed_out, "the node there does not answer; it needs hanse::remoting"};
  if (has_ended_) return broken_;
  return *spawn_server_;
}

session::remains session::end(const error& why, const error& for_peer) {
  const mutex_lock guard{mutex_};
  broken_ = why;
  has_ended_ = true;
  is_welcomed_.notify_all();
  // Handles may keep this object for long, so it lets go of its memory now.
  machine_.clear();
  resources_->give_back(peer, std::exchange(charged_, 0));
  return {machine_.last_chunk(for_peer), std::exchange(requests_, {}),
          std::exchange(spawn_server_, std::nullopt).value_or(nullptr)};
}

} // namespace hanse::internal
