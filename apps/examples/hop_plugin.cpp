// A transport that carries links in messages through a third node, the hub. A node that is reached that way has
// "listen": ["hop://HUB"] and "permanent_links": ["HUB"], with the hub's identity. The transport has no socket and no
// thread, so the simulator runs this code, too.
//
// A hub forwards for every node and without limit. The built-in circuit:// adds quotas and back-pressure.
#include <hanse/actors/plugin.hpp>
#include <hanse/actors/transport/transport_host.hpp>
#include <hanse/protocols/wire/codec.hpp>

#include <algorithm>
#include <map>

namespace {

using namespace hanse;

constexpr std::size_t hop_data_max = std::size_t{64} * 1024;

enum class hop_kind : std::uint8_t { open, data, close };

struct hop_message {
  bool is_forwarded = false; ///< false on the way to the hub
  identity other;            ///< the end that neither sends nor receives this message
  std::uint64_t number = 0;  ///< of the stream
  hop_kind kind = hop_kind::open;
  byte_view data = {};

  bytes encoded() const {
    msgpack_writer out;
    out.array(5);
    out.boolean(is_forwarded);
    out.blob(other.wire());
    out.unsigned_integer(number);
    out.unsigned_integer(static_cast<std::uint64_t>(kind));
    out.blob(data);
    return std::move(out).take();
  }

  static expected<hop_message> decode(byte_view body) {
    hop_message m;
    msgpack_reader in{body};
    in.array_exactly(5);
    m.is_forwarded = in.boolean();
    const auto other = in.blob_exactly(identity::size_bytes);
    m.number = in.unsigned_integer();
    m.kind = static_cast<hop_kind>(in.unsigned_integer(static_cast<std::uint64_t>(hop_kind::close)));
    m.data = in.blob(hop_data_max);
    HANSE_CHECK(in.finish());
    HANSE_TRY(m.other, identity::decode(other));
    return m;
  }
};

class hop_transport final : public stream_transport {
public:
  transport_traits traits() const override {
    return {.scheme = "hop", .form = address_form::name, .protocol = "example.hop", .needs_machine = false};
  }

  expected<transport_listener> listen(const transport_address& address) override {
    HANSE_CHECK(identity::parse(address.host));
    return transport_listener{address, {}};
  }

  void dial_in_actor(const transport_address& address, const identity& peer,
                     const caf::strong_actor_ptr& link) override {
    const auto hub = identity::parse(address.host);
    if (!hub) return host().open_stream(link, [](byte_view) {})({}); // ends the stream at once
    const stream_id id{*hub, peer, host().core().services->random().next_u64()};
    send(id, hop_kind::open);
    inputs_[id] = host().open_stream(link, output_of(id));
  }

  expected<unit> on_node_message(const inbound& in) override {
    HANSE_TRY(auto m, hop_message::decode(in.message.body.view()));
    if (!m.is_forwarded) {
      host().core().services->counters.relayed.inc();
      host().tell(m.other, hop_message{true, in.peer, m.number, m.kind, m.data}.encoded());
      return ok();
    }
    const stream_id id{in.peer, m.other, m.number};
    if (const auto input = inputs_.find(id); input != inputs_.end())
      input->second(m.data); // `close` has no data, which ends the stream
    else if (m.kind == hop_kind::open)
      inputs_[id] = host().accept_stream(output_of(id));
    return ok();
  }

  void on_link_lost(const identity& hub) override {
    for (const auto& [id, input] : inputs_)
      if (id.hub == hub) input({});
  }

private:
  struct stream_id {
    identity hub, node;
    std::uint64_t number = 0;
    friend auto operator<=>(const stream_id&, const stream_id&) = default;
  };

  /// Returns the function that takes what this node writes to a stream.
  transport_host::byte_sink output_of(const stream_id& id) {
    return [this, id](byte_view data) {
      if (data.empty()) {
        inputs_.erase(id);
        send(id, hop_kind::close);
      }
      for (std::size_t at = 0; at < data.size(); at += hop_data_max)
        send(id, hop_kind::data, data.subspan(at, std::min(hop_data_max, data.size() - at)));
    };
  }

  void send(const stream_id& id, hop_kind kind, byte_view data = {}) {
    host().tell(id.hub, hop_message{false, id.node, id.number, kind, data}.encoded());
  }

  std::map<stream_id, transport_host::byte_sink> inputs_; ///< as many as the node has links
};

} // namespace

HANSE_PLUGIN(hanse::no_type_ids, [](hanse::plugin_registry& registry) {
  registry.transports.push_back(std::make_shared<hop_transport>());
  return hanse::ok();
})
