#include "hanse/lab/agent/sent_meter.hpp"

#include "hanse/lab/agent/tls_meter.hpp"
#include "hanse/protocols/unicast/unicast_control.hpp"
#include "hanse/protocols/wire/burst.hpp"
#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/transport/link/framing.hpp"

#include <set>

namespace hanse::app {
namespace {

constexpr std::size_t advert_list_header_size = 1; ///< of a short array in MessagePack
constexpr std::size_t metered_protocols_max = 256; ///< a node answers with the protocol that any peer has named

/// Returns whether a node has sent a message by itself, and no engine has asked for it.
bool is_own_message(const envelope& m, byte_view body) {
  const auto& name = m.protocol.name;
  if (name == monitor_protocol().name || name == lookup_protocol().name || name == unicast_protocol().name) return true;
  if (m.kind == message_kind::fault) return is_working_notice(m);
  if (split_call(body).header.empty()) return false;
  const auto call = internal::read_call(body);
  const auto kind = call ? call->header.kind : call_kind::call;
  return kind == call_kind::probe || kind == call_kind::barrier || kind == call_kind::link ||
         kind == call_kind::unlink || kind == call_kind::hold || kind == call_kind::release || kind == call_kind::down;
}

bool is_protocol_of_hanse(const envelope& m) {
  return m.protocol.name.starts_with("hanse.");
}

} // namespace

std::map<std::string, sent_meter::amount> sent_meter::protocols() const {
  const std::lock_guard lock{mutex_};
  return protocols_;
}

void sent_meter::performs(const router&, const router_effects& effects) {
  if (!effects.adverts.empty()) count_adverts(effects.adverts);
  for (const auto& batch : effects.to_links)
    for (const auto& burst : batch.messages) count(burst);
  for (const auto& batch : effects.to_carriers)
    for (const auto& burst : batch.messages) count(burst);
}

/// The adverts of one step for one link share a frame.
void sent_meter::count_adverts(const std::vector<advert_news>& adverts) {
  std::set<const void*> links;
  for (const auto& update : adverts) {
    std::uint64_t size = 0;
    for (const auto& wire : update.wires) size += encode_adverts({&wire, 1}).size() - advert_list_header_size;
    advert_bytes_ += size * update.links.size();
    for (const auto& link : update.links) links.insert(link.id());
  }
  advert_bytes_ += links.size() * (advert_list_header_size + frame_header_size + tls_meter::record_overhead);
}

void sent_meter::intercept(const router& machine, std::vector<post>& posts) {
  for (const auto& p : posts) {
    const auto& m = p.message;
    const bool stays_here = m.destination == m.source || m.destination == machine.known().host_of(m.source) ||
                            machine.engines().contains(m.destination);
    if (!stays_here && !is_protocol_of_hanse(m) && !(p.count == 1 && is_own_message(m, m.body.view())))
      count_for(m.protocol.name, m, p.count);
  }
}

void sent_meter::count_direct(const post& p) {
  const auto& m = p.message;
  const bool is_own = p.count == 1 && is_own_message(m, m.body.view());
  (is_own ? own_messages_ : other_messages_) += p.count;
  count_for(is_own ? actors_protocol().name : m.protocol.name, m, p.count);
}

void sent_meter::count(const outbound& burst) {
  const auto& m = burst.message;
  const bool is_own = burst.count == 1 && is_own_message(m, m.body.view());
  (is_own ? own_messages_ : other_messages_) += burst.count;
  if (is_protocol_of_hanse(m) || is_own)
    count_for(is_protocol_of_hanse(m) ? m.protocol.name : actors_protocol().name, m, burst.count);
}

void sent_meter::count_for(const std::string& protocol, const envelope& burst, std::size_t messages) {
  amount sent{messages};
  for_each_in_burst(burst, messages,
                    [&](message_id, byte_view body) { sent.bytes += split_call(body).arguments.size(); });
  if (on_sent_) on_sent_(protocol, sent);
  const std::lock_guard lock{mutex_};
  if (protocols_.size() >= metered_protocols_max && !protocols_.contains(protocol)) return;
  auto& total = protocols_[protocol];
  total.messages += sent.messages;
  total.bytes += sent.bytes;
}

} // namespace hanse::app
