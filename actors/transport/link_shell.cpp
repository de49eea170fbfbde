#include "hanse/actors/transport/link_shell.hpp"

#include "hanse/actors/base/internal/adverts.hpp"
#include "hanse/actors/base/internal/expiry_clock.hpp"
#include "hanse/actors/base/internal/lone_steps.hpp"
#include "hanse/actors/transport/internal/link_filter.hpp"
#include "hanse/domains/storage/block_message.hpp"
#include "hanse/protocols/topics/topics.hpp"
#include "hanse/protocols/wire/unsigned_batch.hpp"

#include <system_error>

namespace hanse {

namespace {

constexpr std::uint64_t measure_every_ms = 1000;
constexpr std::uint64_t measure_quiet_ms = 30'000; ///< the same for a link without messages
constexpr std::uint64_t quiet_bytes_max = 1024;    ///< what the pings of such a link take meanwhile, at most
constexpr std::int64_t clock_step_min_ms = 1000;   ///< a step of a clock that a link reports at once
/// How many adverts of a link the router verifies in one go. Larger: calls on other links wait longer, here and at each
/// node that gets these adverts from this one.
constexpr std::size_t adverts_at_once = 8;
constexpr std::size_t advert_weight_bytes = link_under_way_max / adverts_at_once; ///< so that more pause the reading
constexpr std::size_t unsent_part_of_memory = 4;    ///< the outboxes of all links get the node's bound divided by this
constexpr std::size_t unhandled_part_of_memory = 8; ///< likewise, their input that is under way
constexpr std::size_t frames_part_of_memory = 16;   ///< likewise, each quota for incomplete frames
/// A link reads so much of a frame without a claim. Smaller: short calls wait behind the uploads of other peers.
constexpr std::size_t unclaimed_bytes_max = 16 * 1024;
/// A link may have so many bytes under way in each direction, however much the others hold. Smaller: pings and short
/// calls suffer from stalled peers. Larger: many links together exceed the bound.
constexpr std::size_t link_bytes_min = 64 * 1024;

caf::byte_buffer to_caf_buffer(const bytes& data) {
  auto* first = reinterpret_cast<const compat::byte_type*>(data.data());
  return {first, first + data.size()};
}

byte_view view_of(const caf::byte_buffer& data) {
  return {reinterpret_cast<const std::byte*>(data.data()), data.size()};
}

/// Whether a message may pass a link from the node `from` to the node `to` without a signature.
bool has_inner_proof(const envelope& e, std::size_t count, const identity& from, const identity& to) {
  if (count != 1 || e.source != from || e.destination != to || e.kind != message_kind::tell || e.stream) return false;
  if (e.protocol.name == topics_protocol_name) return is_dissemination(e.body.view());
  return e.protocol == blocks_protocol() && is_blocks_answer(e.body.view());
}

} // namespace

expected<session_maker> tls_sessions(const key_pair& key) {
  HANSE_TRY(auto context, tls_context::make(key));
  return session_maker{
      [tls = std::make_shared<const tls_context>(std::move(context))](link_role role, const link_config& config) {
        return role == link_role::dialer ? tls->dial(config.expected_peer) : tls->accept();
      }};
}

link_memory::link_memory(std::size_t bound)
    : bound(bound), direct_frames(bound / frames_part_of_memory), relayed_frames(bound / frames_part_of_memory) {}

link_shell::link_shell(pointer self, services_ptr services, link_role role, const session_maker& sessions,
                       link_config config, link_wire wire, link_peers peers, std::optional<key_pair> node_key)
    : self_(self), services_(std::move(services)), id_(wire.id), peers_(std::move(peers)),
      link_(role, sessions(role, config), config, services_->random()),
      gauge_(std::make_shared<internal::socket_gauge>(wire.fd < 0 ? internal::tcp_ends{} : internal::ends_of(wire.fd))),
      node_key_(std::move(node_key)), recent_max_(config.recent_max), drain_ms_(config.drain_ms) {
  compat::ignore_stray_errors(self_);
  note_marks(config.ours);
  if (wire.fd < 0) return;
  socket_fd socket{wire.fd};
  if (auto* filter = internal::link_filter_of(*services_)) {
    socket = filter->carry(id_, std::move(socket));
    if (config.expected_peer && !marks_.is_relayed) filter->identify(id_, *config.expected_peer);
  }
  unwatched_ = {std::move(wire.poller), std::move(socket)};
}

/// The constructor must not do this. The poller reports a broken socket at once, and would wake a half-built actor.
void link_shell::watch_socket() {
  auto [poller, socket] = std::move(unwatched_);
  if (!poller) return;
  const auto on_ready = [me = link_actor{self_}, work = under_way_](std::uint64_t) {
    if (work->is_idle && socket_poller::is_only_one_ready())
      internal::tell_on_this_thread(me, nullptr, resume_atom_v);
    else
      compat::anon_send(me, resume_atom_v);
  };
  try {
    const int fd = socket.get();
    socket_.emplace(std::move(poller), std::move(socket), on_ready);
    watch_packets(fd);
    services_->note_trouble("socket_not_watched", "", {});
  } catch (const std::system_error& e) { // the socket is closed, and the handshake times out
    services_->note_trouble("socket_not_watched", "", {errc::io_error, e.what()});
  }
}

void link_shell::watch_packets(int fd) {
  const auto& host = gauge_->ends().remote.host;
  if (host.empty()) return;
  packets_.emplace(peers_.memory->black_holes, fd, host, services_->now_ms());
  if (peers_.sends_leads) leads_.emplace(fd);
  if (!packets_->needs_small_packets()) return;
  socket_->limit_segments(internal::small_segment_bytes);
  gauge_->sends_small_packets = true;
}

/// Ends the link if its path drops large packets, so that the next link can send small ones.
void link_shell::end_if_stuck() {
  if (ended_ || !packets_ || !packets_->is_stuck(services_->now_ms())) return;
  const error why{errc::timed_out, "the path to " + gauge_->ends().remote.host +
                                       " drops large packets (an MTU black hole); the next link sends small ones"};
  services_->log(log_level::warning, "large_packets_lost", {{"peer", to_short_string(peer_)}, {"reason", why.detail}});
  socket_.reset();
  run([&](auto& fx) { link_.disconnected(why, fx); });
}

link_shell::~link_shell() {
  peers_.memory->unsent -= counted_unsent_;
  if (claimed_bytes_ != 0) frames().release(id_);
}

link_actor::behavior_type link_shell::make_behavior() {
  watch_socket();
  return {
      [this](std::vector<outbound>& messages) { take(std::move(messages)); },
      [this](resume_atom) { on_socket(); },
      [this](caf::byte_buffer& data) {
        unread_.push_back(std::move(data));
        read_from_wire();
      },
      [this](established_atom) { debt_ = {}; },
      [this](link_up_atom) {
        marks_.takes_over = false;
        pass_on_waiting();
      },
      [this](credit_atom) { resume_if_due(); },
      [this](start_link_atom, const caf::strong_actor_ptr& far) {
        set_far(far);
        run([this](auto& fx) { link_.start(services_->now_ms(), fx); });
        wait_for_socket();
      },
      [this](adverts_atom, const std::vector<bytes>& wires) {
        run([&](auto& fx) {
          for (std::size_t i = 0; i < wires.size(); i += adverts_in_frame_max) {
            auto part = std::span{wires}.subspan(i, std::min(adverts_in_frame_max, wires.size() - i));
            if (auto sent = link_.send_adverts(encode_adverts(part), fx); !sent)
              services_->refuse("adverts_not_sent", peer_, sent.error());
          }
        });
      },
      [this](sealed_atom, const std::vector<bytes>& payloads) {
        run([&](auto& fx) {
          for (const auto& payload : payloads)
            if (auto sent = link_.send_data(payload, fx); !sent)
              services_->refuse("payload_not_sent", peer_, sent.error());
        });
      },
      [this](closed_atom, const std::string& why) {
        read_from_wire(true);
        run([&](auto& fx) { link_.disconnected({errc::link_closed, why}, fx); });
      },
      [this](wind_down_atom) {
        probe_.begin(services_->now_ms());
        schedule_tick(services_->now_ms());
      },
      [this](close_link_atom, const error& why, bool graceful) { close(why, graceful); },
      [this](flush_atom) {
        flush_sent_ = false;
        if (!ended_) send_waiting();
      },
      [this](drained_atom) { leave(); },
  };
}

void link_shell::close(const error& why, bool graceful) {
  if (why == errc::duplicate_link && why.detail == internal::handover_detail) {
    is_retiring_ = true;
    outbox_.stop_pacing();
    if (!ended_) send_waiting();
    return;
  }
  const auto now = services_->now_ms();
  if (stop_) { // the node's time is over, but that counts only while nothing flows
    if (now >= last_activity_ms() + drain_ms_) run([this](auto& fx) { abandon_backlog(fx); });
    return;
  }
  if (graceful && link_.state() == link_state::up) {
    outbox_.stop_pacing();
    if (why == errc::cancelled) {
      stop_ = pending_stop{why, now};
      probe_.begin(now);
    }
    send_waiting(true); // the last messages
    if (why == errc::cancelled) return;
    run([&](auto& fx) { link_.finish(why, now, fx); });
  } else {
    run([&](auto& fx) { link_.close(why, fx); });
  }
  if (!ended_) give_back_unsent();
}

void link_shell::note_cargo(const std::vector<outbound>& messages) {
  using enum internal::link_cargo;
  for (const auto& m : messages) {
    if (cargo_ == perishable) return;
    if (m.message.protocol.name == topics_protocol_name) {
      if (cargo_ != events && is_dissemination(m.message.body.view())) cargo_ = events;
    } else if (internal::is_perishable(m.message, m.count)) {
      cargo_ = perishable;
    }
  }
}

internal::peer_machine link_shell::ask_peer_machine() {
  if (socket_) return socket_->ask_peer_machine();
  return simulated_wire_ ? simulated_wire_->ask_peer_machine() : internal::peer_machine::unknown;
}

void link_shell::probe_if_due(link_effects& effects) {
  const auto now = services_->now_ms();
  if (now >= probe_.next_timer() && probe_.tick(ask_peer_machine(), link_.metrics().rtt_us / 1000, now) &&
      link_.state() == link_state::up)
    link_.ask_receipt(internal::stop_probe_ping, effects);
}

/// A paused peer is worth waiting for only if it would otherwise miss something.
time_ms link_shell::last_activity_ms() const {
  return std::max(backlog_.state().progress_ms, cargo_ == internal::link_cargo::repeatable ? 0 : probe_.paused_ms());
}

/// When a link whose node stops gives up its backlog, unless that moves before.
time_ms link_shell::stop_deadline() const {
  const bool is_all_written = outbox_.empty() && link_.pending() == 0;
  const auto silence_ms = internal::stop_silence_ms + 4 * link_.metrics().rtt_us / 1000;
  return std::max(stop_->began_ms + (is_all_written ? std::min(silence_ms, drain_ms_) : drain_ms_),
                  last_activity_ms() + drain_ms_);
}

/// Says goodbye only when the peer has read the backlog. The system would drop what it has buffered as soon as anything
/// arrives at the closed socket.
void link_shell::finish_stop_if_due(link_effects& effects) {
  if (!stop_) return;
  ask_receipt_if_due(effects);
  const auto now = services_->now_ms();
  if (now >= stop_deadline()) probe_.note_silence(ask_peer_machine(), now); // its receipt is overdue
  if (backlog_.state().backlog_bytes == 0)
    link_.finish(std::exchange(stop_, std::nullopt)->why, now, effects);
  else if (link_.state() != link_state::up || now >= stop_deadline())
    abandon_backlog(effects);
}

void link_shell::report_loss() {
  const log_fields fields{{"peer", to_short_string(peer_)}, {"bytes", std::to_string(backlog_.state().backlog_bytes)}};
  if (cargo_ == internal::link_cargo::perishable) services_->note_loss_at_stop(fields);
  if (cargo_ == internal::link_cargo::events) services_->log(log_level::warning, "stopped_with_unsent_events", fields);
  cargo_ = internal::link_cargo::repeatable;
}

void link_shell::abandon_backlog(link_effects& effects) {
  report_loss();
  link_.close(std::exchange(stop_, std::nullopt)->why, effects);
}

/// Gives the machine an input, and performs the effects.
template <class F>
void link_shell::run(F input) {
  link_effects effects;
  input(effects);
  link_.flush(services_->now_ms(), effects);
  perform(effects);
}

void link_shell::take(std::vector<outbound> messages) {
  auto refused = take_beyond_share(messages);
  note_cargo(messages);
  std::ranges::move(outbox_.push(std::move(messages), services_->now_us()), std::back_inserter(refused));
  count_unsent();
  if (!refused.empty())
    compat::send(self_, peers_.router, unsent_atom_v, std::move(refused),
                 error{errc::queue_full, "the link cannot keep up"});
  if (ended_) return; // returned to the router by `leave`
  if (link_.state() != link_state::up) return give_back_unsent();
  if (flush_sent_) return;
  if (compat::mailbox_is_empty(self_)) return send_waiting();
  send_later();
}

/// Removes and returns the messages that exceed this link's share of a bounded node's outboxes.
std::vector<outbound> link_shell::take_beyond_share(std::vector<outbound>& messages) const {
  const auto room = peers_.memory->bound / unsent_part_of_memory;
  if (room == 0) return {};
  const bool is_established = services_->capacity().nodes->is_established(peer_);
  const auto of_others = peers_.memory->unsent - counted_unsent_;
  auto own = outbox_.size_bytes();
  const auto exceeds_share = [&](const outbound& m) {
    const auto before = std::exchange(own, own + queue_cost(m));
    return own > link_bytes_min &&
           !internal::fits_share(room, of_others + before, before, own - before, is_established);
  };
  const auto first = std::ranges::find_if(messages, exceeds_share);
  std::vector<outbound> refused{std::make_move_iterator(first), std::make_move_iterator(messages.end())};
  messages.erase(first, messages.end());
  return refused;
}

void link_shell::count_unsent() {
  const auto before = std::exchange(counted_unsent_, outbox_.size_bytes());
  if (counted_unsent_ != before) peers_.memory->unsent += counted_unsent_ - before; // wraps around for a decrease
}

/// Goes on sending after everything that is in the mailbox now.
void link_shell::send_later() {
  if (!std::exchange(flush_sent_, true)) compat::send(self_, self_, flush_atom_v);
}

/// Returns waiting messages to the router, which finds another way for them. The link accepts none any more.
void link_shell::give_back_unsent() {
  if (!outbox_.empty())
    compat::send(self_, peers_.router, unsent_atom_v, outbox_.take_all(),
                 error{errc::link_closed, "the link has closed"});
  count_unsent();
}

void link_shell::set_far(caf::strong_actor_ptr far) {
  far_ = std::move(far);
  simulated_wire_ = far_ ? dynamic_cast<internal::buffered_wire*>(far_->get()) : nullptr;
}

bool link_shell::is_output_full() {
  if (socket_) return socket_->pending() > 0;
  return simulated_wire_ && simulated_wire_->is_full();
}

void link_shell::ask_receipt_if_due(link_effects& effects) {
  if (link_.state() != link_state::up) return;
  const auto now = services_->now_ms();
  if (const auto receipt = backlog_.receipt_to_ask(now, stop_.has_value())) link_.ask_receipt(receipt, effects);
  link_.flush(now, effects);
}

/// Counts the messages that have arrived, and tells the peer that its slow frame is arriving.
void link_shell::follow_input(link_effects& effects, time_ms now) {
  const auto size = link_.metrics().bytes_in - heard_bytes_;
  if (size == 0) return;
  heard_bytes_ += size;
  const auto is_large = [](const shared_bytes& payload) { return payload.size() >= bulk_message_min; };
  const bool is_bulk = link_.frame_step_ms() == now || std::ranges::any_of(effects.data, is_large);
  if (is_bulk || !effects.data.empty()) backlog_.heard(is_bulk, now);
  const bool is_incomplete = link_.reader().buffered() > 0 || link_.session().partial();
  if (!is_incomplete || !effects.data.empty() || !effects.adverts.empty()) backlog_.frame_ended();
  if (!is_incomplete || !backlog_.frame_grew(size, now)) return;
  gauge_->congested_ms = now;
  if (link_.state() != link_state::up || is_output_full()) return; // then the peer sees this side's own transfer
  link_.ask_receipt(internal::frame_report_ping, effects);
  link_.flush(now, effects);
}

/// Tells the backlog what has arrived, and the node's other actors what follows from that.
void link_shell::follow_backlog(link_effects& effects) {
  const auto now = services_->now_ms();
  const auto& measured = link_.metrics();
  backlog_.set_waiting(outbox_.size_bytes(), outbox_.oldest_ms());
  follow_input(effects, now);
  for (const auto receipt : effects.receipts) backlog_.confirmed(receipt, now);
  if (std::ranges::count(effects.receipts, internal::stop_probe_ping) != 0) probe_.answered();
  if (!effects.receipts.empty()) ask_receipt_if_due(effects);
  if (measured.rtt_samples > 0) backlog_.sample_round_trip(measured.rtt_us / 1000);
  backlog_.tick(now);
  if (effects.up) takes_wide_streams_ = negotiate(effects.up->theirs.protocols, wide_streams_protocol).has_value();
  auto path = backlog_.state();
  path.takes_wide_streams = takes_wide_streams_;
  path.paused_ms = probe_.paused_ms();
  gauge_->set(path);
  if (path.progress_ms == now && path.unread_since_ms <= now - internal::backlog_age_ms) gauge_->congested_ms = now;
}

/// Sends the next payload if the socket accepts it. The mailbox is read between payloads, so that small messages and
/// answers need not wait for a long transfer. With `at_any_rate`, continues until the link accepts no more.
void link_shell::send_waiting(bool at_any_rate) {
  thread_local bytes payload, output; // large buffers are used again, because new ones cause page faults
  link_effects effects;
  effects.output = std::exchange(output, {});
  const auto send = [&](const key_pair& key, std::span<const message_burst> messages, std::uint64_t receipt) {
    payload = payload_of(key, messages, std::move(payload));
    auto sent = link_.send_data(payload, effects);
    if (sent) backlog_.sent(payload.size(), outbox_.oldest_ms());
    if (sent && receipt != 0) link_.ask_receipt(receipt, effects);
    return sent;
  };
  while (!outbox_.empty() && (at_any_rate || !is_output_full())) {
    auto sent = outbox_.send_next(link_.writable_budget(), services_->now_us(), send);
    if (!sent) services_->refuse("payload_not_sent", peer_, sent.error());
    if (!sent || *sent == 0) break;
    services_->counters.batches_sent.inc();
    messages_out_ += *sent;
    ask_receipt_if_due(effects);
    write(effects.output); // is sent while the next payload is being signed
    if (at_any_rate || outbox_.empty()) continue;
    send_later();
    break;
  }
  perform(effects);
  output = std::move(effects.output);
}

bytes link_shell::payload_of(const key_pair& key, std::span<const message_burst> messages, bytes buffer) {
  const auto is_proven = [this](const auto& m) { return has_inner_proof(*m.first, m.count, services_->self, peer_); };
  if (reads_unsigned_ && std::ranges::all_of(messages, is_proven)) return pack_unsigned(messages);
  const auto form = fastest_form(link_.batches(), messages, services_->machine().has_sha256);
  const auto is_from_first = [&](const auto& m) { return m.first->source == messages.front().first->source; };
  if (std::ranges::all_of(messages, is_from_first))
    return seal(key, messages, services_->random(), form, std::move(buffer));
  return seal_as_node(*node_key_, messages, issued_, services_->random(), form, std::move(buffer));
}

void link_shell::note_marks(const hello& said) {
  marks_.is_relayed |= negotiate(said.protocols, internal::relayed_protocol).has_value();
  marks_.takes_over |= negotiate(said.protocols, internal::takes_over_protocol).has_value();
}

/// Tells the peer when this retiring link has sent everything, and ends it when the peer has said so, too.
void link_shell::hand_over_if_due(link_effects& effects) {
  has_received_last_ |= effects.has_last_message;
  if (!is_retiring_ || link_.state() != link_state::up || !outbox_.empty() || is_output_full()) return;
  const auto now = services_->now_ms();
  if (!std::exchange(has_sent_last_, true)) link_.ask_receipt(internal::last_message_ping, effects);
  link_.flush(now, effects);
  if (has_received_last_) link_.finish({errc::duplicate_link, std::string{internal::handover_detail}}, now, effects);
}

/// Gives the router the next adverts, and then the messages that have waited for them. After the link has ended, it
/// hands over everything without waiting for the router.
void link_shell::pass_on_waiting() {
  while (!unlearned_.empty() && (!is_router_learning_ || ended_)) {
    auto [wires, charged] = std::move(unlearned_.front());
    unlearned_.pop_front();
    const bool is_full = is_router_learning_ = wires.size() == adverts_at_once;
    compat::request(self_, peers_.router, caf::infinite, learn_atom_v, peer_, std::move(wires))
        .then(
            [this, is_full, until_handled = std::move(charged)](std::uint64_t) {
              if (is_full) is_router_learning_ = false;
              pass_on_waiting();
            },
            [](const caf::error&) { /* the node stops */ });
  }
  if (!held_.empty() && !holds_messages())
    compat::send(self_, peers_.router, received_atom_v, peer_, std::exchange(held_, {}));
}

bool link_shell::holds_messages() const {
  return !ended_ && (marks_.takes_over || !unlearned_.empty());
}

void link_shell::perform(link_effects& effects) {
  count_unsent();
  follow_backlog(effects);
  hand_over_if_due(effects);
  finish_stop_if_due(effects);
  if (effects.up) {
    up_ = true;
    peer_ = effects.up->peer;
    reads_unsigned_ = negotiate(effects.up->theirs.protocols, inner_proofs_protocol).has_value();
    if (node_key_ && link_.batches() >= batch_form::whole &&
        negotiate(effects.up->theirs.protocols, delegations_protocol))
      outbox_.mix_sources();
    if (!effects.up->theirs.advert.empty())
      internal::tell_adverts(self_, peers_.router, peer_, {effects.up->theirs.advert}, {});
    link_peer far{peer_, effects.up->theirs.id_floor, effects.up->theirs.life};
    far.gauge = gauge_;
    far.incarnation = internal::incarnation::in(effects.up->theirs.protocols);
    note_marks(effects.up->theirs);
    if (auto* filter = internal::link_filter_of(*services_); filter && !marks_.is_relayed) filter->identify(id_, peer_);
    marks_.may_hand_over = negotiate(effects.up->theirs.protocols, internal::handover_protocol).has_value();
    far.marks = marks_;
    if (auto channel = channel_binding(link_.session())) far.channel = std::make_shared<const join_channel>(*channel);
    compat::send(self_, peers_.router, link_up_atom_v, id_, std::move(far), caf::strong_actor_ptr{self_->ctrl()});
  }
  write(effects.output); // first, so that a peer that waits for a receipt works while its payload is verified
  for (const auto receipt : effects.receipts) outbox_.confirmed(receipt, services_->now_us());
  if (!effects.receipts.empty() && !outbox_.empty()) send_later();
  for (const auto& payload : effects.adverts) learn(payload);
  if (!effects.data.empty()) {
    std::vector<inbound> messages;
    std::size_t size = 0;
    for (auto& payload : effects.data) {
      size += payload.size();
      open_payload(std::move(payload), messages);
    }
    if (!messages.empty()) deliver(std::move(messages), size);
  }
  const auto now = services_->now_ms();
  claim_frame(effects);
  pause_if_due(now);
  if (has_clock_moved()) measure();
  if (effects.closed) end(*effects.closed);
  schedule_tick(now);
}

void link_shell::learn(const shared_bytes& payload) {
  auto wires = decode_adverts(payload.view());
  if (!wires) {
    spend(refusal_cost_ms);
    services_->log(log_level::warning, "adverts_refused",
                   {{"peer", to_short_string(peer_)}, {"reason", to_string(wires.error())}});
    return services_->counters.drop(wires.code());
  }
  spend(static_cast<std::uint32_t>(wires->size()) * advert_cost_ms);
  debt_.note_read(payload.size(), wires->size());
  const auto charged = charge(payload.size() + wires->size() * advert_weight_bytes);
  unlearned_.push_back({{}, charged});
  for (auto& wire : *wires) {
    if (unlearned_.back().wires.size() == adverts_at_once) unlearned_.push_back({{}, charged});
    unlearned_.back().wires.push_back(std::move(wire));
  }
  pass_on_waiting();
}

/// Verifies a payload and appends its messages.
void link_shell::open_payload(shared_bytes payload, std::vector<inbound>& messages) {
  auto opened = is_unsigned(payload.view()) ? open_without_signature(payload) : open_with_signature(payload);
  if (opened.empty()) return spend(refusal_cost_ms);
  services_->counters.batches_received.inc();
  if (messages.empty()) messages.reserve(opened.size());
  for (auto& burst : opened) messages.push_back({.message = std::move(burst.message), .count = burst.count});
}

/// Returns nothing if the payload is refused.
std::vector<opened_burst> link_shell::open_with_signature(const shared_bytes& payload) {
  const auto read = read_payload(payload);
  if (!read || recent_.contains(read->root)) {
    services_->counters.drop(read ? errc::replayed : read.code(), read ? count_messages(read->bursts) : 1);
    services_->log(read ? log_level::debug : log_level::warning, "payload_refused",
                   {{"peer", to_short_string(peer_)}, {"reason", to_string(read ? errc::replayed : read.error())}});
    return {};
  }
  const auto count = count_messages(read->bursts);
  const auto checked_before = verified_.misses();
  auto opened = open_bursts(*read, verified_);
  if (const auto checked = verified_.misses() - checked_before) debt_.note_read(payload.size(), checked);
  if (!opened) return refuse_payload(opened.error(), count);
  // A reliable message that travels alone has the same bytes each time, and the router may have refused its last copy.
  if (!read->is_alone() || !opened->front().message.stream) remember(read->root);
  return *std::move(opened);
}

std::vector<opened_burst> link_shell::open_without_signature(const shared_bytes& payload) {
  auto opened = open_unsigned(payload);
  if (!opened) return refuse_payload(opened.error(), 1);
  const auto is_proven = [this](const auto& m) { return has_inner_proof(m.message, m.count, peer_, services_->self); };
  if (std::ranges::all_of(*opened, is_proven)) return *std::move(opened);
  return refuse_payload({errc::bad_signature, "a message without a signature"}, opened->size());
}

std::vector<opened_burst> link_shell::refuse_payload(const error& why, std::size_t count) {
  services_->log(log_level::warning, "payload_refused", {{"peer", to_short_string(peer_)}, {"reason", to_string(why)}});
  compat::send(self_, peers_.router, misbehaved_atom_v, peer_);
  services_->counters.drop(why.code, count);
  return {};
}

/// Passes verified messages to the router.
void link_shell::deliver(std::vector<inbound> messages, std::size_t size) {
  const auto count = count_messages(messages);
  services_->counters.received.inc(count);
  messages_in_ += count;
  const auto shared = charge(size);
  const auto& measured = link_.metrics();
  for (auto& m : messages) {
    m.credit = shared;
    // A false clock gains a peer at most clock_skew_max_ms in which to use a delegation.
    adjust_times(m.message, measured.clock_ahead_ms.value_or(0), measured.clock_error_ms);
  }
  was_lone_ =
      services_->machine().steps_lone_messages && (socket_ || simulated_wire_) && internal::is_lone(messages, size);
  if (holds_messages()) // their credit makes reading pause
    std::ranges::move(messages, std::back_inserter(held_));
  else if (was_lone_ && compat::mailbox_is_empty(self_))
    internal::tell_on_this_thread(caf::strong_actor_ptr{self_->ctrl()}, peers_.router, self_->context(),
                                  caf::make_message(received_atom_v, peer_, std::move(messages)));
  else
    compat::send(self_, peers_.router, received_atom_v, peer_, std::move(messages));
}

/// Counts received bytes as under way until all copies of the returned credit are gone.
credit_ptr link_shell::charge(std::size_t size) {
  under_way_->bytes += size;
  peers_.memory->unhandled += size;
  return make_credit([work = under_way_, all = peers_.memory, me = link_actor{self_}, size](std::uint32_t cost_ms) {
    work->cost_ms += cost_ms;
    all->unhandled -= size;
    if ((work->bytes -= size) <= work->bytes_max / 2 && work->paused.exchange(false))
      compat::anon_send(me, credit_atom_v);
  });
}

void link_shell::spend(std::uint32_t cost_ms) {
  debt_.add(cost_ms, services_->now_ms());
}

/// A debt protects the processor, whose time a simulation does not have to share.
time_ms link_shell::debt_pause_ms(time_ms now) const {
  return socket_ ? debt_.pause_ms(now) : 0;
}

internal::frame_quota& link_shell::frames() const {
  return marks_.is_relayed ? peers_.memory->relayed_frames : peers_.memory->direct_frames;
}

/// Claims memory for a long frame that has begun to arrive. Each frame queues anew, so that links take turns.
void link_shell::claim_frame(const link_effects& effects) {
  if (peers_.memory->bound == 0) return;
  const auto announced = link_.state() == link_state::closed ? 0 : link_.reader().announced();
  const auto size = announced > unclaimed_bytes_max ? announced : 0;
  if (size == claimed_bytes_ && effects.data.empty() && effects.adverts.empty()) return;
  if (std::exchange(claimed_bytes_, size) != 0) frames().release(id_);
  if (size == 0) return;
  frames().reserve({id_, size, services_->account_of(peer_).established,
                    [me = link_actor{self_}] { compat::anon_send(me, credit_atom_v); }});
}

bool link_shell::waits_for_frame_quota() const {
  return claimed_bytes_ != 0 && !frames().is_granted(id_);
}

/// While the memory for frames is short, a read must not reach far into a frame that has no claim yet.
std::size_t link_shell::read_size_max() const {
  const auto usual =
      std::min(under_way_->is_idle ? internal::lone_bytes_max : socket_read_max, debt_.read_max(services_->now_ms()));
  if (peers_.memory->bound == 0 || !frames().is_short_of(frame_size_max)) return usual;
  const auto missing = claimed_bytes_ == 0 || waits_for_frame_quota() ? 0 : claimed_bytes_ - link_.reader().buffered();
  return std::min(usual, std::max(missing, unclaimed_bytes_max));
}

/// Stops reading from a peer while too many of its bytes are being handled, while its debt is too large, or while its
/// frame waits for memory.
void link_shell::pause_if_due(time_ms now) {
  debt_.add(under_way_->cost_ms.exchange(0), now);
  const auto& all = *peers_.memory;
  const bool is_tight = all.bound != 0 && all.unhandled > all.bound / unhandled_part_of_memory;
  const auto bytes_max = is_tight ? link_bytes_min : link_under_way_max;
  const bool is_due = under_way_->bytes > bytes_max || debt_pause_ms(now) > 0 || waits_for_frame_quota();
  if (!is_due || (!socket_ && !simulated_wire_) || ended_ || under_way_->paused) return;
  under_way_->bytes_max = bytes_max;
  if (const auto pause_ms = debt_pause_ms(now))
    services_->log(log_level::info, "link_throttled",
                   {{"peer", to_short_string(peer_)},
                    {"pause_ms", std::to_string(pause_ms)},
                    {"reason", "it has sent many refused payloads, stray messages or adverts"}});
  link_.set_reading(false, now); // the peer must not time out meanwhile
  resume_if_due();
}

/// Reads again, unless there is a reason to wait. In that case, a credit, a grant or a timer calls this again.
void link_shell::resume_if_due() {
  const auto now = services_->now_ms();
  under_way_->paused = true;
  if (const auto pause_ms = debt_pause_ms(now))
    return compat::delayed_send_to_self(self_, std::chrono::milliseconds{pause_ms}, credit_atom_v);
  if (waits_for_frame_quota()) return;
  if (under_way_->bytes > under_way_->bytes_max / 2 || !under_way_->paused.exchange(false)) return;
  link_.set_reading(true, now);
  if (!unread_.empty()) compat::send(self_, self_, resume_atom_v);
  wait_for_socket();
}

/// Remembers a payload, to refuse it without a check if it comes again.
void link_shell::remember(const digest& root) {
  recent_.insert(root);
  recent_order_.push_back(root);
  if (recent_order_.size() <= recent_max_) return;
  recent_.erase(recent_order_.front());
  recent_order_.pop_front();
}

/// The socket is ready: reads and writes as much as possible.
void link_shell::on_socket() {
  read_from_wire();
  if (!socket_ && !ended_) return send_waiting(); // a simulated wire has room
  if (!socket_) return;
  bytes nothing;
  if (socket_->pending() > 0) write_to_socket(nothing);
  if (ended_ && socket_->is_drained()) {
    socket_.reset();
    if (leaving_) self_->quit();
    return;
  }
  if (!ended_ && !under_way_->paused) {
    const auto data = socket_->read(read_size_max());
    if (data) services_->counters.bytes_received.inc(data->size());
    run([&](auto& fx) {
      if (!data) return link_.disconnected(data.error(), fx);
      link_.received(*data, services_->now_ms(), fx);
      debt_.note_read(data->size(), fx.data.size());
    });
    if (data && data->size() >= internal::lone_bytes_max) was_lone_ = false;
  }
  if (!ended_ && !outbox_.empty()) send_waiting();
  wait_for_socket();
}

void link_shell::read_from_wire(bool at_any_rate) {
  while (!unread_.empty() && (at_any_rate || ended_ || !under_way_->paused)) {
    const auto data = std::move(unread_.front());
    unread_.pop_front();
    services_->counters.bytes_received.inc(data.size());
    run([&](auto& fx) { link_.received(view_of(data), services_->now_ms(), fx); });
  }
}

void link_shell::wait_for_socket() {
  if (!socket_) return;
  under_way_->is_idle = was_lone_ && !ended_ && outbox_.empty() && socket_->pending() == 0;
  socket_->wait(!ended_ && !under_way_->paused);
}

void link_shell::write(bytes& data) {
  if (data.empty()) return;
  auto size = data.size();
  services_->counters.bytes_sent.inc(size);
  if (socket_) {
    const bool waited = socket_->pending() > 0;
    write_to_socket(data);
    if (!waited && socket_->pending() > 0) wait_for_socket();
    return;
  }
  if (far_) compat::send(self_, caf::actor_cast<link_actor>(far_), to_caf_buffer(data));
  data.clear();
  link_.written(size, services_->now_ms());
}

void link_shell::write_to_socket(bytes& data) {
  const auto now = services_->now_ms();
  const auto note_written = [&](std::size_t count) {
    if (packets_) packets_->written(count);
    link_.written(count, now);
  };
  if (leads_ && up_ && socket_->pending() == 0) note_written(leads_->send(data, now));
  note_written(socket_->write(data));
}

void link_shell::schedule_tick(time_ms now) {
  if (ended_) return;
  const bool is_busy = (up_ && has_news()) || (packets_ && packets_->is_watching());
  auto due = is_busy ? std::min(link_.next_timer(), now + measure_every_ms) : link_.next_timer();
  if (stop_) due = std::min(due, stop_deadline());
  due = std::min(due, probe_.next_timer());
  // A link ticks every few seconds. So it needs no waking when the clock jumps, but notices that for the other actors.
  timer_.set(self_, due, now, [this] { tick(); });
}

void link_shell::tick() {
  using enum internal::peer_machine;
  if (ended_) return;
  services_->jumps.look(services_->now_ms());
  end_if_stuck();
  // A few small messages get no receipt, so only the peer's machine can say that they have arrived.
  if (cargo_ != internal::link_cargo::repeatable && backlog_.state().backlog_bytes == 0)
    if (const auto machine = ask_peer_machine(); machine == has_all || machine == unknown)
      cargo_ = internal::link_cargo::repeatable;
  run([this](auto& fx) {
    link_.tick(services_->now_ms(), fx);
    probe_if_due(fx);
  });
  if (ended_ && probe_.next_timer() != UINT64_MAX) report_loss(); // the peer has been silent for too long
  measure();
  if (!outbox_.empty()) send_later(); // a receipt may be overdue
}

void link_shell::compare_clocks() {
  const auto ahead_ms = link_.metrics().clock_ahead_ms.value_or(0);
  if (!ended_ && link_.metrics().clock_ahead_ms && link_.metrics().clock_error_ms < std::int64_t{clock_skew_max_ms / 2})
    services_->expiry->note_peer(peer_, ahead_ms, {services_->now_ms(), services_->uptime_ms()});
  if (std::abs(ahead_ms) - link_.metrics().clock_error_ms < clock_difference_min_ms || std::exchange(has_warned_, true))
    return;
  services_->log(log_level::warning, "clocks_differ",
                 {{"peer", to_short_string(peer_)},
                  {"reason", "its clock is " + std::to_string((std::abs(ahead_ms) + 500) / 1000) + " s " +
                                 (ahead_ms > 0 ? "ahead of" : "behind") +
                                 " this node's; messages are refused from 120 s on: set the wrong clock"}});
}

/// An idle link reports only when its pings wake it anyway.
bool link_shell::has_news() const {
  return was_busy_ || !outbox_.empty() || messages_in_ + messages_out_ != measured_messages_;
}

/// Returns whether the peer's clock has moved since the last report. The router must know that at once, or its calls
/// time out instead of being refused.
bool link_shell::has_clock_moved() const {
  return std::abs(link_.metrics().clock_ahead_ms.value_or(0) - measured_ahead_ms_) >= clock_step_min_ms;
}

void link_shell::measure() {
  const auto now = services_->now_ms();
  const auto traffic = link_.metrics().bytes_in + link_.metrics().bytes_out;
  const bool is_quiet = !has_news() && traffic - measured_bytes_ <= quiet_bytes_max;
  const bool is_due = now - measured_ms_ >= (is_quiet ? measure_quiet_ms : measure_every_ms);
  if (!up_ || (!is_due && !has_clock_moved())) return;
  measured_bytes_ = traffic;
  measured_ahead_ms_ = link_.metrics().clock_ahead_ms.value_or(0);
  measured_ms_ = now;
  was_busy_ = std::exchange(measured_messages_, messages_in_ + messages_out_) != messages_in_ + messages_out_;
  compare_clocks();
  const auto& measured = link_.metrics();
  const link_load load{messages_in_,
                       messages_out_,
                       measured.bytes_in,
                       measured.bytes_out,
                       outbox_.size(),
                       outbox_.size_bytes(),
                       now,
                       link_.role() == link_role::acceptor};
  compat::send(self_, peers_.router, link_measured_atom_v, id_, measured, load);
}

void link_shell::end(const error& why) {
  if (ended_) return;
  ended_ = true;
  if (up_) services_->expiry->forget_peer(peer_);
  pass_on_waiting();
  // A node that stops has waited for its last bytes already, and the socket's thread must not outlive the node.
  if (socket_ && (socket_->is_drained() || probe_.next_timer() != UINT64_MAX)) socket_.reset();
  if (far_) compat::send(self_, caf::actor_cast<link_actor>(far_), closed_atom_v, std::string{});
  set_far(nullptr);
  const bool is_grave = (why == errc::wrong_peer && !peers_.may_change_identity) ||
                        why == errc::already_exists; // two nodes run with the same key
  services_->log(is_grave ? log_level::error : log_level::info, "link_closed",
                 {{"peer", to_short_string(peer_)}, {"reason", to_string(why)}});
  const bool is_malformed = why.code <= errc::bad_version;        // a frame that cannot be decoded
  if (!peer_ || is_malformed) services_->counters.drop(why.code); // without a peer, the handshake has failed
  compat::send(self_, peers_.transport, link_ended_atom_v, id_);
  // The router must know before this actor ends. Otherwise, messages in its mailbox would be lost.
  auto last = [this] { compat::send(self_, self_, drained_atom_v); }; // after everything that was sent here
  compat::request(self_, peers_.router, caf::infinite, link_down_atom_v, id_, why)
      .then(last, [last](const caf::error&) { last(); });
}

/// Ends this actor when no more messages come and the last bytes are written, or after last_bytes_ms.
void link_shell::leave() {
  give_back_unsent();
  if (!socket_ || std::exchange(leaving_, true)) return self_->quit();
  wait_for_socket();
  compat::delayed_send_to_self(self_, std::chrono::milliseconds{last_bytes_ms}, drained_atom_v);
}

} // namespace hanse
