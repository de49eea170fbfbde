// See pieces.hpp.
#include "hanse/actors/port/pieces.hpp"

#include "hanse/actors/base/internal/memory_bound.hpp"
#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/protocols/routing/callee_end.hpp"
#include "hanse/protocols/routing/caller_end.hpp"
#include "hanse/protocols/wire/internal/plain_answers.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <numeric>

namespace hanse::internal {
namespace {

constexpr time_ms capacity_retry_min_ms = 20,
                  capacity_retry_max_ms = 500; ///< the pause doubles while the receiver has no room

/// Sends each piece as a request, and the next one when an answer has come. The first goes alone. A piece that finds no
/// room is repeated when another has arrived, or else after a pause.
class piece_sender final : public compat::proxy {
public:
  using callback = std::function<void(expected<reference>, compat::host_type*)>;

  piece_sender(caf::actor_config& config, piece_outlet outlet, post pattern, shared_bytes arguments, callback done,
               bool is_reliable)
      : compat::proxy(config), outlet_(std::move(outlet)), pattern_(std::move(pattern)),
        arguments_(std::move(arguments)), done_(std::move(done)), is_reliable_(is_reliable),
        advanced_ms_(outlet_.services->now_ms()) {
    outlet_.services->random().fill(transfer_.bytes);
  }

  const char* name() const override { return "hanse.pieces"; }
  void kill_proxy(compat::host_type*, caf::error) override {}

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    if (what->payload.match_elements<tick_atom>()) {
      const auto alive = std::move(waiting_);
      send_next(host);
      return true;
    }
    for (const auto& a : what->payload.get_as<std::vector<answer>>(0)) {
      if (a.token / count() != attempt_) continue;
      --under_way_;
      if (a.fault && is_outage(a.fault->code) && may_begin_again()) {
        begin_again();
      } else if (a.fault && a.fault->code == errc::queue_full && may_wait_for_room(a.node)) {
        unsent_.push_back(a.token % count());
        if (under_way_ == 0) wait_for_capacity();
      } else if (a.fault) {
        finish(error{a.fault->code, a.fault->detail}, host);
      } else if (unsent_.empty() && under_way_ == 0) {
        finish(transfer_, host);
      } else {
        note_advance();
        send_more(a.node, host);
      }
    }
    return true;
  }

  void start(compat::host_type* host) { send_next(host); }

private:
  std::size_t count() const noexcept { return (arguments_.size() + piece_size - 1) / piece_size; }

  static bool is_outage(errc code) {
    return code == errc::unreachable || code == errc::link_closed || code == errc::no_address;
  }

  /// Pieces that an earlier attempt has delivered do not count, or a link that keeps breaking would never end this.
  void note_advance() {
    const auto confirmed = count() - unsent_.size() - under_way_;
    if (confirmed <= most_confirmed_ || !pattern_.message.transport.patient) return;
    most_confirmed_ = confirmed;
    advanced_ms_ = outlet_.services->now_ms();
  }

  bool may_begin_again() const {
    return is_reliable_ && outlet_.services->now_ms() < advanced_ms_ + pattern_.message.ttl_ms;
  }

  /// The message that takes the room at `peer` may itself still be on its way.
  bool may_wait_for_room(const identity& peer) const {
    const auto progress_ms = pattern_.message.transport.patient ? outlet_.services->path_to(peer).progress_ms : 0;
    const auto since_ms = std::clamp(progress_ms, advanced_ms_, advanced_ms_ + piece_timeout_max_ms);
    return outlet_.services->now_ms() < since_ms + std::max<time_ms>(pattern_.message.ttl_ms, piece_timeout_ms);
  }

  /// Returns the numbers of all pieces, of which the last is sent first, and then the others in their order.
  std::vector<std::size_t> all_pieces() const {
    std::vector<std::size_t> numbers(count());
    std::iota(numbers.rbegin() + 1, numbers.rend(), 0);
    numbers.back() = count() - 1;
    return numbers;
  }

  /// The receiver may have restarted, and lost the pieces that it has confirmed.
  void begin_again() {
    ++attempt_;
    unsent_ = all_pieces();
    under_way_ = 0;
    wait_for_capacity();
  }

  /// Fills the window after `peer` has confirmed a piece.
  void send_more(const identity& peer, compat::host_type* host) {
    window_.confirmed(1, outlet_.services->path_to(peer).round_trip_ms, outlet_.services->now_ms());
    // Each piece is a copy, so a node with little memory has fewer of them under way.
    const auto most = std::min(pieces_under_way_max, outlet_.services->unsent_answer_bytes_max / 16 / piece_size);
    while (!unsent_.empty() && under_way_ < window_.size(std::min(pieces_under_way_min, most), most)) send_next(host);
  }

  void wait_for_capacity() {
    pause_ms_ = std::clamp(2 * pause_ms_, capacity_retry_min_ms, capacity_retry_max_ms);
    waiting_ = caf::strong_actor_ptr{ctrl()};
    outlet_.services->tick_later(caf::weak_actor_ptr{ctrl()}, pause_ms_);
  }

  void send_next(compat::host_type* host) {
    const auto number = unsent_.back();
    unsent_.pop_back();
    ++under_way_;
    if (is_finished_) return;
    const auto rest = arguments_.view().subspan(number * piece_size);
    auto out = msgpack_writer::appending_to(encode(call_header{.kind = call_kind::piece, .transfer = transfer_}));
    out.array(2);
    out.unsigned_integer(number);
    out.blob(rest.first(std::min(rest.size(), piece_size)));
    auto p = pattern_;
    p.message.body = shared_bytes{std::move(out).take()};
    p.token = attempt_ * count() + number;
    p.reply_to = caf::strong_actor_ptr{ctrl()};
    if (!outlet_.posts->add(std::move(p), host)) finish(error{errc::cancelled, "the node has stopped"}, host);
  }

  void finish(expected<reference> outcome, compat::host_type* host) {
    if (!is_finished_.exchange(true)) done_(std::move(outcome), host);
  }

  const piece_outlet outlet_;
  const post pattern_;
  const shared_bytes arguments_;
  const callback done_;
  const bool is_reliable_;
  time_ms advanced_ms_; ///< when the transfer began, or last got further than before
  std::size_t most_confirmed_ = 0;
  std::atomic<std::uint64_t> attempt_{0}; ///< answers to earlier attempts do not count
  reference transfer_;
  std::vector<std::size_t> unsent_ = all_pieces(); ///< the next one is at the end
  std::size_t under_way_ = 0;                      ///< while there are some, only the router's thread runs this actor
  path_window window_;
  time_ms pause_ms_ = 0;
  caf::strong_actor_ptr waiting_; ///< this actor, while no request keeps it alive
  std::atomic<bool> is_finished_{false};
};

/// Whether arguments end with a piece in the midst of a value. The last piece goes first, so a node that restarts
/// during a transfer may get all others, and no gap in their numbers shows that.
bool lacks_last_piece(byte_view arguments) {
  if (arguments.size() % piece_size != 0) return false;
  msgpack_reader in{arguments, arguments.size()};
  in.allow_arguments();
  in.raw();
  return in.finish().code() == errc::truncated;
}

void start_transfer(const piece_outlet& outlet, const envelope& like, const protocol_id& protocol,
                    shared_bytes arguments, piece_sender::callback done, compat::host_type* host, bool is_reliable) {
  auto p = note_to(like.source, like.destination, protocol, {}, like.ttl_ms);
  p.message.kind = message_kind::ask;
  p.message.routing = like.routing;
  p.message.transport = like.transport;
  p.delays_stop = !outlet.is_stored;
  p.ends_with_link = p.is_repeated = true;
  const auto sender =
      compat::make_proxy<piece_sender>(outlet.system, outlet.system.next_actor_id(), outlet, std::move(p),
                                       std::move(arguments), std::move(done), is_reliable);
  static_cast<piece_sender*>(sender->get())->start(host);
}

} // namespace

void send_in_pieces(const piece_outlet& outlet, const envelope& like, shared_bytes arguments,
                    std::function<void(expected<reference>, compat::host_type*)> done, compat::host_type* host,
                    bool is_reliable) {
  start_transfer(outlet, like, actors_protocol(), std::move(arguments), std::move(done), host, is_reliable);
}

/// A message without a header is that of a program, whose ttl is its deadline. An outbox repeats its messages itself.
void post_in_pieces(const piece_outlet& outlet, post p, std::function<void(const error&, compat::host_type*)> done,
                    compat::host_type* host) {
  const auto body = std::exchange(p.message.body, {});
  auto call = read_call(body.view());
  if (!call) return done(call.error(), host);
  call->header.has_deadline = call->has_deadline();
  auto proceed = [posts = outlet.posts, p, header = call->header,
                  done = std::move(done)](expected<reference> transfer, compat::host_type* later) mutable {
    if (!transfer) return done(transfer.error(), later);
    header.transfer = *transfer;
    p.message.body = shared_bytes{encode(header)};
    posts->add(std::move(p), later);
    done({}, later);
  };
  send_in_pieces(outlet, p.message, body.slice(call->arguments), std::move(proceed), host,
                 p.reliable && !outlet.is_stored);
}

void answer_in_pieces(const piece_outlet& outlet, const identity& engine, const envelope& request,
                      std::optional<call_header> header, bytes results,
                      std::function<void(post, compat::host_type*)> done) {
  // Nothing slows a handler down while its earlier answers wait for a slow caller.
  if (!fits_waiting_share(outlet.services->unsent_answer_bytes, results.size(),
                          outlet.services->unsent_answer_bytes_max) ||
      !has_memory_for(2 * results.size())) {
    const error full{errc::queue_full, "large answers that wait for their callers fill their share of the node's "
                                       "memory; make fewer such calls at once, or raise limits.memory_bytes there"};
    return done(fault_post(engine, request, lost_answer(full)), nullptr);
  }
  outlet.services->unsent_answer_bytes += results.size();
  const auto held = make_credit(
      [services = outlet.services, size = results.size()](std::uint32_t) { services->unsent_answer_bytes -= size; });
  auto proceed = [engine, request, named = header.value_or(call_header{}), size = results.size(), held,
                  done = std::move(done)](expected<reference> transfer, compat::host_type* later) mutable {
    if (!transfer)
      return done(fault_post(engine, request, lost_answer(error_of_pieces(transfer.error(), size))), later);
    named.transfer = *transfer;
    done(answer_post(engine, request, shared_bytes{encode(named)}), later);
  };
  const auto start = [outlet, like = reply_to(engine, request, {}).message, body = shared_bytes{std::move(results)},
                      is_reliable = request.stream.has_value()](const protocol_id& protocol,
                                                                piece_sender::callback then, compat::host_type* host) {
    start_transfer(outlet, like, protocol, body, std::move(then), host, is_reliable);
  };
  if (!header) return start(plain_answers_protocol(), std::move(proceed), nullptr);
  // The large call of a program has a header, too. If that program takes no calls, only the other protocol reaches it.
  const auto proceed_or_retry = [start, proceed](expected<reference> transfer, compat::host_type* later) mutable {
    if (transfer.code() == errc::engine_down) return start(plain_answers_protocol(), proceed, later);
    proceed(std::move(transfer), later);
  };
  start(actors_protocol(), proceed_or_retry, nullptr);
}

struct piece_store::ledger {
  explicit ledger(const limit& room) : piece_shares(room) {}

  checked_mutex mutex;
  quota<> piece_shares HANSE_GUARDED_BY(mutex);
  /// The same bytes, by peer and receiver.
  std::map<std::pair<identity, identity>, std::size_t> by_receiver HANSE_GUARDED_BY(mutex);
};

/// The room of one message.
class piece_store::reservation {
public:
  reservation(std::shared_ptr<ledger> book, const identity& peer, const identity& receiver)
      : peer(peer), book_(std::move(book)), receiver_(receiver) {}
  reservation(const reservation&) = delete;
  reservation& operator=(const reservation&) = delete;

  ~reservation() {
    if (size_ == 0) return;
    const mutex_lock guard{book_->mutex};
    book_->piece_shares.give_back(peer, size_);
    const auto held = book_->by_receiver.find({peer, receiver_});
    if ((held->second -= size_) == 0) book_->by_receiver.erase(held);
  }

  /// The last piece is sent first, and reserves all. If it was refused or lost, the room grows with the others.
  bool grow_to(std::size_t size) {
    if (size <= size_) return true;
    const mutex_lock guard{book_->mutex};
    const auto held = book_->by_receiver.find({peer, receiver_});
    if (size_ == 0 && held != book_->by_receiver.end() && held->second + size > message_size_max) return false;
    if (!book_->piece_shares.take(peer, size - size_)) return false;
    book_->by_receiver[{peer, receiver_}] += size - size_;
    size_ = size;
    return true;
  }

  std::size_t size() const noexcept { return size_; }

  const identity peer;

private:
  const std::shared_ptr<ledger> book_;
  const identity receiver_;
  std::size_t size_ = 0;
};

expected<unit> piece_store::put(const reference& transfer, byte_view payload, const identity& peer,
                                const identity& receiver, time_ms now) {
  msgpack_reader in{payload};
  in.array_exactly(2);
  const auto number = in.unsigned_integer(message_size_max / piece_size);
  const auto piece = in.blob(piece_size);
  HANSE_CHECK(in.finish());
  // Only the pieces count, but on its way to a handler or a program, a message is in memory up to four times.
  if (number * piece_size + piece.size() > (room_.is_established(peer) ? room_.size() / 5 * 2 : room_.size() / 3))
    return error{errc::too_long, "the receiver's node has too little memory for a message of this size; send it as "
                                 "content, or raise limits.memory_bytes there"};
  const mutex_lock guard{mutex_};
  if (!ledger_) ledger_ = std::make_shared<ledger>(room_);
  const auto known = transfers_.find(transfer);
  const auto room =
      known != transfers_.end() ? known->second.room : std::make_shared<reservation>(ledger_, peer, receiver);
  if (room->peer != peer) return errc::wrong_signer;
  if (!room->grow_to((number + 1) * piece_size))
    return error{errc::queue_full, "the receiver keeps too many large messages of this node that it has not handled"};
  const auto arrived = known != transfers_.end() ? known->second.pieces.size() * piece_size : 0;
  if (!has_memory_for(4 * room->size() - arrived))
    return error{errc::queue_full, "the receiver's node has too little free memory for this message; try again, or "
                                   "raise limits.memory_bytes there"};
  auto& t = transfers_.try_emplace(transfer, kept_transfer{room}).first->second;
  if (!t.pieces.try_emplace(number, to_bytes(piece)).second) return ok();
  t.last_piece_ms = now;
  for (auto& [name, each] : transfers_)
    if (each.room->peer == peer)
      each.expires_ms = std::min(now + piece_timeout_ms, each.last_piece_ms + piece_timeout_max_ms);
  return ok();
}

expected<piece_store::whole> piece_store::take(const reference& transfer, bytes header) {
  mutex_lock guard{mutex_};
  const auto found = transfers_.extract(transfer);
  guard.unlock();
  if (!found || found.mapped().pieces.rbegin()->first + 1 != found.mapped().pieces.size()) return pieces_gone();
  const auto header_size = header.size();
  whole message{std::move(header), std::move(found.mapped().room)};
  message.body.reserve(header_size + found.mapped().pieces.size() * piece_size);
  for (auto& [number, piece] : found.mapped().pieces) append(message.body, std::exchange(piece, {}));
  if (lacks_last_piece(byte_view{message.body}.subspan(header_size))) return pieces_gone();
  return message;
}

bool piece_store::sweep(time_ms now, const std::function<time_ms(const identity&)>& progress_of) {
  const mutex_lock guard{mutex_};
  std::erase_if(transfers_, [&](const auto& named) {
    const auto& t = named.second;
    if (now < t.expires_ms) return false;
    return !progress_of ||
           now >= std::min(progress_of(t.room->peer) + piece_timeout_ms, t.last_piece_ms + piece_timeout_max_ms);
  });
  return !transfers_.empty();
}

} // namespace hanse::internal
