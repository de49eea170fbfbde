// See internal/session_way.hpp.
#include "hanse/actors/engine/internal/session_way.hpp"

#include "hanse/actors/engine/internal/handle_table.hpp"
#include "hanse/actors/engine/internal/session_table.hpp"

namespace hanse::internal {
namespace {

/// Whether a probe has failed to reach its receiver. After any other error, the handle sends without a session, so
/// that each message gets its own answer.
bool has_found_nobody(errc code) {
  constexpr std::array codes{errc::no_route,  errc::no_address, errc::unreachable, errc::engine_down,
                             errc::timed_out, errc::expired,    errc::in_doubt,    errc::cancelled};
  return std::ranges::find(codes, code) != codes.end();
}

} // namespace

session_way::session_way(handle_table& table, remote_actor& handle, const identity& host,
                         std::weak_ptr<session> introducer)
    : table_(table), handle_(handle), host_(host), introducer_(std::move(introducer)),
      shared_line_(table.sessions->line_to(host)), own_line_(table.sessions->commons) {}

bool session_way::has_own_introducer() const {
  const auto introducer = introducer_.lock();
  return introducer && introducer->is_own;
}

bool session_way::offer(std::shared_ptr<session> found) {
  const std::lock_guard guard{mutex_};
  if (state_ != state::unknown) return false;
  session_ = std::move(found);
  state_ = state::bound;
  return true;
}

void session_way::seek(compat::host_type* host) {
  {
    const std::lock_guard guard{mutex_};
    if (state_ != state::unknown) return;
    shared_line_->block();
    own_line_.block();
    blocks_shared_line_ = true;
    state_ = state::sought;
  }
  const auto& where = handle_.where;
  auto asked = table_.sessions->find(host_);
  if (asked && where.ref) return decide(std::move(asked), host);
  // Two clients of one server may be unable to dial each other. In an own system, they talk through that server.
  if (where.ref && has_own_introducer()) asked = introducer_.lock();
  if (!asked) return probe(host);
  auto done = [this, asked, alive = caf::strong_actor_ptr{handle_.ctrl()}](const answer& a, compat::host_type* later) {
    const auto& [at, ref] = handle_.where;
    if (!a.fault && !a.body.empty() && ref) return decide(table_.sessions->open(at, asked), later);
    if (!a.fault && !a.body.empty() && asked->has_signed(at)) return decide(asked, later);
    if (!a.fault && !ref) leave_shared_line(later);
    probe(later);
  };
  if (!asked->ask({.is = session_frame::kind::find, .to = where.at}, {}, std::move(done), host)) probe(host);
}

void session_way::probe(compat::host_type* host) {
  const auto done = [this](const caf::error& why, const identity& node, compat::host_type* later) {
    auto failure = why ? to_hanse(why) : error{};
    if (!has_found_nobody(failure.code)) return decide(node ? table_.sessions->open(node) : nullptr, later);
    if (failure.code == errc::in_doubt || failure.code == errc::timed_out) // only the probe is in doubt
      failure = {errc::unreachable, "the node of the actor does not answer"};
    {
      const std::lock_guard guard{mutex_};
      failure_ = to_caf(failure);
    }
    finish(state::unknown, later);
  };
  handle_.probe_for_session(done, host);
}

void session_way::decide(std::shared_ptr<session> found, compat::host_type* host) {
  session_ = std::move(found);
  finish(session_ ? state::bound : state::apart, host);
  if (session_) table_.note_bound(handle_, host);
}

void session_way::finish(state result, compat::host_type* host) {
  const bool blocks = std::exchange(blocks_shared_line_, false); // before another thread can seek again
  state_ = result;
  own_line_.resume(host); // these messages have come first
  if (blocks) shared_line_->resume(host);
}

void session_way::leave_shared_line(compat::host_type* host) {
  blocks_shared_line_ = false;
  shared_line_->resume(host);
}

void session_way::in_turn(std::function<void(const caf::error&, compat::host_type*)> send, compat::host_type* host) {
  seek(host);
  auto last_step = [this, send = std::move(send)](compat::host_type* later) {
    std::unique_lock guard{mutex_};
    const auto why = state_ < state::apart ? failure_ : caf::error{};
    guard.unlock();
    send(why, later);
  };
  shared_line_->in_turn([this, last_step = std::move(last_step)](
                            compat::host_type* later) mutable { own_line_.in_turn(std::move(last_step), later); },
                        host);
}

} // namespace hanse::internal
