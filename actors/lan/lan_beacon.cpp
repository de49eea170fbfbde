// See internal/lan_beacon.hpp.
#include "hanse/actors/lan/internal/lan_beacon.hpp"

#include "hanse/actors/caf_private/internal/hooked_thread.hpp"
#include "hanse/actors/lan/internal/network_interfaces.hpp"
#include "hanse/actors/sockets/sockets.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <charconv>
#include <cstring>
#include <poll.h>
#include <sys/eventfd.h>
#include <system_error>
#include <thread>

namespace hanse::internal {

namespace {

constexpr const char* lan_group_4 = "239.255.72.83";
constexpr const char* lan_group_6 = "ff02::4853";
constexpr std::uint16_t usual_lan_port = 47283;
constexpr std::string_view announcement_kind = "hanse-lan";
constexpr time_ms lan_look_ms = 500;       // between two looks at the interfaces
constexpr time_ms lan_pause_max_ms = 8000; // between two announcements; it grows from the time of a look
constexpr rate_limit heard_announcements{.per_peer = 256, .together = 1024, .window_ms = 10'000}; // by source

struct lan_place {
  std::string host; ///< empty: all interfaces
  std::uint16_t port = usual_lan_port;
};

struct announcement {
  identity node;
  std::uint16_t port = 0;
};

expected<lan_place> parse_lan_place(const std::string& text) {
  const auto colon = std::min(text.find(':'), text.size());
  lan_place place{text.substr(0, colon)};
  const auto* end = text.data() + text.size();
  if (colon < text.size()) place.port = 0; // it stays so if the number is too large
  if (colon < text.size() && (std::from_chars(text.data() + colon + 1, end, place.port).ptr != end || place.port == 0))
    return error{errc::bad_config, "lan: " + text + ": expected auto or ADDRESS, with or without :PORT"};
  if (place.host == "auto" || place.host == "0.0.0.0") place.host.clear();
  if (!place.host.empty() && !classify_ip(place.host))
    return error{errc::bad_config, "lan: " + place.host + " is no IPv4 address; write auto for all interfaces"};
  return place;
}

std::optional<announcement> read_announcement(byte_view datagram) {
  announcement a;
  msgpack_reader in{datagram};
  read_head(in, 4, 1, announcement_kind);
  read_values(in, a.node, a.port);
  if (in.finish()) return a;
  return std::nullopt;
}

template <class T>
bool set_option(const socket_fd& socket, int level, int name, const T& value) {
  return ::setsockopt(socket.get(), level, name, &value, sizeof value) == 0;
}

/// Returns the error of the system call that has just failed.
error lan_failure(const std::string& doing, const char* advice) {
  return {errc::io_error, doing + ": " + std::generic_category().message(errno) + "; " + advice};
}

/// Whether a system call has failed only because an interface is just coming or going, or is busy.
bool is_passing_failure() {
  return errno == EADDRNOTAVAIL || errno == ENODEV || errno == ENXIO || errno == ENETDOWN || errno == ENETUNREACH ||
         errno == EAGAIN;
}

class lan_beacon {
public:
  lan_beacon(std::shared_ptr<node_core> core, lan_place place, const std::vector<std::string>& listening)
      : core_(std::move(core)), place_(std::move(place)) {
    group_4_.sin_family = AF_INET;
    group_6_.sin6_family = AF_INET6;
    group_4_.sin_port = group_6_.sin6_port = htons(place_.port);
    ::inet_pton(AF_INET, lan_group_4, &group_4_.sin_addr);
    ::inet_pton(AF_INET6, lan_group_6, &group_6_.sin6_addr);
    for (const auto& text : listening)
      if (auto at = parse_transport_address(text); at && at->scheme == "tls") listeners_.push_back(*std::move(at));
  }
  lan_beacon(const lan_beacon&) = delete;
  lan_beacon& operator=(const lan_beacon&) = delete;

  ~lan_beacon() {
    if (!thread_.joinable()) return;
    ::eventfd_write(stop_.get(), 1);
    thread_.join();
  }

  expected<unit> start() {
    if (stop_.get() < 0) return lan_failure("lan: eventfd", "raise the limit on open files");
    if (const auto ear = open_ear(AF_INET); !ear) return error{ear.code(), "lan: " + ear.error().detail};
    if (look() && !place_.host.empty() && own_.empty())
      return error{errc::io_error, "lan: no network interface has the address " + place_.host + "; write auto for all"};
    thread_ = std::thread{[this] {
      const hooked_thread hooked{core_->system};
      run();
    }};
    return ok();
  }

private:
  static time_ms now() {
    const auto since = std::chrono::steady_clock::now().time_since_epoch();
    return static_cast<time_ms>(std::chrono::duration_cast<std::chrono::milliseconds>(since).count());
  }

  void run() {
    for (time_ms looks_at = 0;;) {
      if (now() >= looks_at) {
        look();
        announce();
        looks_at = now() + lan_look_ms;
      }
      std::vector<pollfd> ready;
      for (const auto& ear : ears_) ready.push_back({ear.get(), POLLIN, 0});
      ready.push_back({stop_.get(), POLLIN, 0});
      ::poll(ready.data(), ready.size(), static_cast<int>(looks_at - std::min(looks_at, now())));
      if (ready.back().revents != 0) return;
      for (std::size_t i = 0; i < ears_.size(); ++i)
        if (ready[i].revents != 0) hear(ears_[i]);
    }
  }

  /// Follows the addresses of this machine. A link from a lost address is dead, although nothing would say so for long.
  /// Returns false if the addresses are unknown.
  bool look() {
    auto all = machine_addresses(*core_->services);
    if (!all) return false;
    std::map<std::string, std::set<unsigned>> hosts;
    for (const auto& a : *all) hosts[a.host].insert(a.interface);
    if (hosts != hosts_) joins_at_ = pause_ms_ = announces_at_ = 0;
    for (const auto& [host, interfaces] : std::exchange(hosts_, hosts))
      if (!hosts.contains(host)) compat::anon_send(core_->router, address_lost_atom_v, host);
    std::erase_if(
        *all, [this](const auto& a) { return !a.has_multicast || (!place_.host.empty() && a.host != place_.host); });
    own_ = *std::move(all);
    if (now() >= joins_at_) join_groups();
    return true;
  }

  /// Joins the group at each interface, with new sockets. This is repeated, because an interface that is made anew
  /// between two looks has forgotten its groups, and may have its old number.
  void join_groups() {
    const auto old_ears = std::exchange(ears_, {}); // they stay in the groups meanwhile
    error failure;
    for (const int family : {AF_INET, AF_INET6}) {
      std::set<unsigned> interfaces;
      for (const auto& a : own_) {
        if (a.family() != family || !interfaces.insert(a.interface).second) continue;
        if (interfaces.size() > 1 && !ears_.empty() && join(ears_.back(), a)) continue;
        if (const auto joined = join_with_new_ear(a); !joined) failure = joined.error();
      }
    }
    if (!place_.host.empty() && own_.empty())
      failure = {errc::io_error, "no network interface has the address " + place_.host + "; write auto for all"};
    core_->services->note_trouble("lan_deaf", "", failure);
    joins_at_ = now() + lan_pause_max_ms;
  }

  /// One socket joins at only twenty interfaces by default, so a machine with more needs several.
  expected<unit> join_with_new_ear(const machine_address& at) {
    HANSE_TRY(auto ear, open_ear(at.family()));
    if (join(ear, at))
      ears_.push_back(std::move(ear));
    else if (!is_passing_failure())
      return lan_failure("cannot join the multicast group at " + at.host,
                         "raise net.ipv4.igmp_max_memberships or net.core.optmem_max");
    return ok();
  }

  bool join(const socket_fd& ear, const machine_address& at) const {
    if (at.family() == AF_INET6)
      return set_option(ear, IPPROTO_IPV6, IPV6_JOIN_GROUP, ipv6_mreq{group_6_.sin6_addr, at.interface});
    return set_option(ear, IPPROTO_IP, IP_ADD_MEMBERSHIP,
                      ip_mreqn{group_4_.sin_addr, {}, static_cast<int>(at.interface)});
  }

  expected<socket_fd> open_ear(int family) const {
    const bool is_4 = family == AF_INET;
    auto any_6 = group_6_;
    any_6.sin6_addr = in6addr_any;
    socket_fd ear{::socket(family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
    if (ear.get() < 0 || !set_option(ear, SOL_SOCKET, SO_REUSEADDR, 1) || // for several nodes on one machine
        !(is_4 ? set_option(ear, IPPROTO_IP, IP_MULTICAST_ALL, 0) : set_option(ear, IPPROTO_IPV6, IPV6_V6ONLY, 1)))
      return lan_failure(is_4 ? "cannot open a socket of AF_INET" : "cannot open a socket of AF_INET6",
                         "check the restrictions and limits of this process");
    const auto bound = is_4 ? ::bind(ear.get(), reinterpret_cast<const sockaddr*>(&group_4_), sizeof group_4_)
                            : ::bind(ear.get(), reinterpret_cast<const sockaddr*>(&any_6), sizeof any_6);
    if (bound != 0) return lan_failure("UDP port " + std::to_string(place_.port) + " cannot be used", "choose another");
    return ear;
  }

  /// Announces the node from each address at which it listens. A new IPv6 address needs a moment before it can send.
  void announce() {
    if (now() < announces_at_) return;
    error failure;
    for (const auto& from : own_) {
      const auto* const everywhere = from.family() == AF_INET ? "0.0.0.0" : "::";
      const auto takes_it = [&](const transport_address& at) { return at.host == everywhere || at.host == from.host; };
      const auto listener = std::find_if(listeners_.begin(), listeners_.end(), takes_it);
      if (listener == listeners_.end()) continue;
      const auto said = say(from, encode_array(announcement_kind, 1U, core_->services->self, listener->port));
      if (!said) failure = said.error();
    }
    core_->services->note_trouble("lan_mute", "", failure);
    announces_at_ = now() + pause_ms_;
    pause_ms_ = std::min(pause_ms_ + std::max(pause_ms_ / 2, lan_look_ms / 2), lan_pause_max_ms);
  }

  /// Multicast goes no further than the first router, unless a socket asks for that.
  expected<unit> say(const machine_address& from, byte_view datagram) const {
    const auto failed = [&from]() -> expected<unit> {
      if (is_passing_failure() || errno == ENOBUFS) return ok();
      return lan_failure("cannot announce the node at " + from.host,
                         "allow multicast in the firewall, or give \"lan\" the address of one interface");
    };
    const socket_fd mouth{::socket(from.family(), SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
    if (mouth.get() < 0) return failed();
    if (::bind(mouth.get(), reinterpret_cast<const sockaddr*>(&from.address), sizeof from.address) != 0)
      return failed();
    const bool is_4 = from.family() == AF_INET;
    const bool is_aimed =
        is_4 ? set_option(mouth, IPPROTO_IP, IP_MULTICAST_IF, ip_mreqn{{}, {}, static_cast<int>(from.interface)})
             : set_option(mouth, IPPROTO_IPV6, IPV6_MULTICAST_IF, from.interface);
    const auto* group =
        is_4 ? reinterpret_cast<const sockaddr*>(&group_4_) : reinterpret_cast<const sockaddr*>(&group_6_);
    if (!is_aimed ||
        ::sendto(mouth.get(), datagram.data(), datagram.size(), 0, group, is_4 ? sizeof group_4_ : sizeof group_6_) < 0)
      return failed();
    return ok();
  }

  void hear(const socket_fd& ear) {
    std::array<std::byte, ticket_size_max> datagram{};
    sockaddr_storage source{};
    socklen_t size = sizeof source;
    const auto got =
        ::recvfrom(ear.get(), datagram.data(), datagram.size(), 0, reinterpret_cast<sockaddr*>(&source), &size);
    const auto host = got > 0 ? numeric_host(reinterpret_cast<const sockaddr*>(&source), size) : std::string{};
    const auto sender = identity::trusted(identity_kind::composite, blake2b_256(as_byte_view(host)).bytes);
    if (!is_in_own_network(host, own_) || heard_.take(sender, now()) != 0) return;
    const auto said = read_announcement(byte_view{datagram}.first(static_cast<std::size_t>(got)));
    if (!said || said->port == 0 || said->node.kind() != identity_kind::individual) return;
    const auto address =
        "tls://" + (source.ss_family == AF_INET ? host : '[' + host + ']') + ':' + std::to_string(said->port);
    compat::anon_send(core_->router, heard_nearby_atom_v, said->node, address);
  }

  std::shared_ptr<node_core> core_;
  lan_place place_;
  std::vector<transport_address> listeners_;
  sockaddr_in group_4_{};
  sockaddr_in6 group_6_{};
  std::map<std::string, std::set<unsigned>> hosts_; ///< all addresses of this machine, with their interfaces
  std::vector<machine_address> own_;                ///< those that take part
  std::vector<socket_fd> ears_;                     ///< each has joined the group at some interfaces
  socket_fd stop_{::eventfd(0, EFD_CLOEXEC)};
  time_ms joins_at_ = 0, announces_at_ = 0, pause_ms_ = 0;
  rate_limiter heard_{heard_announcements};
  std::thread thread_;
};

} // namespace

expected<std::shared_ptr<void>> start_lan_beacon(const std::shared_ptr<node_core>& core, const std::string& place,
                                                 const std::vector<std::string>& listening) {
  HANSE_TRY(auto parsed, parse_lan_place(place));
  auto beacon = std::make_shared<lan_beacon>(core, std::move(parsed), listening);
  HANSE_CHECK(beacon->start());
  return std::shared_ptr<void>{std::move(beacon)};
}

void add_lan_listeners(const std::string& place, std::vector<std::string>& listen) {
  const auto parsed = parse_lan_place(place);
  const auto is_local = [](const std::string& text) {
    const auto at = parse_transport_address(text);
    return at && at->scheme == "tls" && classify(*at) == address_range::loopback;
  };
  if (place.empty() || !parsed || !std::all_of(listen.begin(), listen.end(), is_local)) return;
  if (const auto one = "tls://" + parsed->host + ":0"; !parsed->host.empty()) {
    if (listen.empty() || !is_local(one)) listen.push_back(one);
    return;
  }
  listen.emplace_back("tls://0.0.0.0:0");
  if (socket_fd{::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0)}.get() >= 0) listen.emplace_back("tls://[::]:0");
}

} // namespace hanse::internal
