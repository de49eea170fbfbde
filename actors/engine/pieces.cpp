// See internal/pieces.hpp.
#include "hanse/actors/engine/internal/pieces.hpp"

#include "hanse/actors/engine/internal/handle_table.hpp"

namespace hanse::internal {
namespace {

/// Sends each piece as a request, and the next one when an answer has come.
class piece_sender final : public compat::proxy {
public:
  using callback = std::function<void(expected<reference>, compat::host_type*)>;

  piece_sender(caf::actor_config& config, std::shared_ptr<handle_table> table, post pattern, bytes arguments,
               callback done)
      : compat::proxy(config), table_(std::move(table)), pattern_(std::move(pattern)), arguments_(std::move(arguments)),
        done_(std::move(done)) {
    table_->services().random().fill(transfer_.bytes);
  }

  const char* name() const override { return "hanse.pieces"; }
  void kill_proxy(compat::host_type*, caf::error) override {}

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    for (const auto& a : what->payload.get_as<std::vector<answer>>(0)) {
      if (a.fault)
        finish(error{a.fault->code, a.fault->detail}, host);
      else if (++confirmed_ == count())
        finish(transfer_, host);
      else
        send_next(host);
    }
    return true;
  }

  void send_next(compat::host_type* host) {
    const auto number = sent_++;
    if (number >= count() || is_finished_) return;
    const auto rest = byte_view{arguments_}.subspan(number * piece_size);
    auto out = msgpack_writer::appending_to(encode(call_header{.kind = call_kind::piece, .transfer = transfer_}));
    out.array(2);
    out.unsigned_integer(number);
    out.blob(rest.first(std::min(rest.size(), piece_size)));
    auto p = pattern_;
    p.message.body = shared_bytes{std::move(out).take()};
    p.reply_to = caf::strong_actor_ptr{ctrl()};
    if (!table_->posts().add(std::move(p), host)) finish(error{errc::cancelled, "the node has stopped"}, host);
  }

private:
  std::size_t count() const noexcept { return (arguments_.size() + piece_size - 1) / piece_size; }

  void finish(expected<reference> outcome, compat::host_type* host) {
    if (!is_finished_.exchange(true)) done_(std::move(outcome), host);
  }

  const std::shared_ptr<handle_table> table_;
  const post pattern_;
  const bytes arguments_;
  const callback done_;
  reference transfer_;
  std::atomic<std::size_t> sent_{0}, confirmed_{0};
  std::atomic<bool> is_finished_{false};
};

} // namespace

void send_in_pieces(handle_table& table, const envelope& like, bytes arguments,
                    std::function<void(expected<reference>, compat::host_type*)> done, compat::host_type* host) {
  auto p = note_to(like.source, like.destination, actors_protocol(), {}, like.ttl_ms);
  p.message.kind = message_kind::ask;
  p.message.routing = like.routing;
  p.message.transport = like.transport;
  p.delays_stop = true;
  const auto sender =
      compat::make_proxy<piece_sender>(table.system(), table.system().next_actor_id(), table.shared_from_this(),
                                       std::move(p), std::move(arguments), std::move(done));
  for (std::size_t i = 0; i < pieces_under_way_max; ++i) static_cast<piece_sender*>(sender->get())->send_next(host);
}

expected<unit> piece_store::put(const reference& transfer, byte_view payload, const identity& peer, time_ms now) {
  msgpack_reader in{payload};
  in.array_exactly(2);
  const auto number = in.unsigned_integer(message_size_max / piece_size);
  const auto piece = in.blob(piece_size);
  HANSE_CHECK(in.finish());
  const std::lock_guard guard{mutex_};
  const auto known = transfers_.find(transfer);
  if (known != transfers_.end() && known->second.peer != peer) return errc::wrong_signer;
  if (known != transfers_.end() && known->second.pieces.contains(number)) return ok();
  if (!piece_shares_.take(peer, piece_size)) // a short piece costs as much, so that their number is bounded
    return error{errc::queue_full,
                 "the receiver keeps too many large messages of this node that have not arrived whole"};
  auto& t = transfers_.try_emplace(transfer, kept_transfer{peer}).first->second;
  t.pieces.emplace(number, to_bytes(piece));
  t.expires_ms = now + piece_patience_ms;
  return ok();
}

expected<bytes> piece_store::take(const reference& transfer) {
  std::unique_lock guard{mutex_};
  const auto found = transfers_.extract(transfer);
  if (found) give_back(found.mapped());
  guard.unlock();
  if (!found || found.mapped().pieces.rbegin()->first + 1 != found.mapped().pieces.size())
    return error{errc::not_found, "the pieces of this large message are gone; send it again"};
  bytes whole;
  whole.reserve(found.mapped().pieces.size() * piece_size);
  for (const auto& [number, piece] : found.mapped().pieces) whole.insert(whole.end(), piece.begin(), piece.end());
  return whole;
}

bool piece_store::sweep(time_ms now) {
  const std::lock_guard guard{mutex_};
  std::erase_if(transfers_, [&](const auto& t) {
    if (t.second.expires_ms > now) return false;
    give_back(t.second);
    return true;
  });
  return !transfers_.empty();
}

void piece_store::give_back(const kept_transfer& t) {
  piece_shares_.give_back(t.peer, t.pieces.size() * piece_size);
}

} // namespace hanse::internal
