// Sources: RFC 3986 (syntax), RFC 1123 (host names), RFC 4007 (zones), RFC 6890 and the IANA special-purpose registries
// (ranges).
#include "hanse/transport/pool/address.hpp"

#include <arpa/inet.h> // inet_pton and inet_ntop: text conversion only

#include <algorithm>
#include <charconv>

namespace hanse {

namespace {

constexpr std::size_t dns_name_max = 253; // RFC 1035 section 2.3.4, as text
constexpr std::size_t dns_label_max = 63;
constexpr std::size_t name_max = 64;
constexpr std::size_t zone_max = 15; // the longest name of a network interface

using ipv4 = std::array<std::uint8_t, 4>;
using ipv6 = std::array<std::uint8_t, 16>;

bool is_digit(char c) noexcept {
  return c >= '0' && c <= '9';
}

char lower(char c) noexcept {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}

bool is_lower_alnum(char c) noexcept {
  return (c >= 'a' && c <= 'z') || is_digit(c);
}

std::string lowered(std::string_view text) {
  std::string out{text};
  std::transform(out.begin(), out.end(), out.begin(), lower);
  return out;
}

// RFC 3986 section 3.1, in lower case.
bool is_scheme(std::string_view s) noexcept {
  return !s.empty() && s.size() <= 16 && s[0] >= 'a' && s[0] <= 'z' &&
         std::all_of(s.begin(), s.end(), [](char c) { return is_lower_alnum(c) || c == '+' || c == '-' || c == '.'; });
}

bool is_printable(std::string_view s) noexcept {
  return std::all_of(s.begin(), s.end(), [](char c) { return c > ' ' && c < 0x7f; });
}

std::optional<ipv4> read_ipv4(const std::string& text) {
  ipv4 ip;
  return inet_pton(AF_INET, text.c_str(), ip.data()) == 1 ? std::optional{ip} : std::nullopt;
}

std::optional<ipv6> read_ipv6(const std::string& text) {
  ipv6 ip;
  return inet_pton(AF_INET6, text.c_str(), ip.data()) == 1 ? std::optional{ip} : std::nullopt;
}

// Whether a resolver might read the label as a number, which would make the host an IPv4 address in disguise.
bool is_numeric_label(std::string_view label) noexcept {
  if (label.starts_with("0x")) return true;
  return std::all_of(label.begin(), label.end(), is_digit);
}

bool is_label(std::string_view label) noexcept {
  return !label.empty() && label.size() <= dns_label_max && label.front() != '-' && label.back() != '-' &&
         std::all_of(label.begin(), label.end(), [](char c) { return is_lower_alnum(c) || c == '-' || c == '_'; });
}

bool is_dns_name(std::string_view name) noexcept {
  if (name.empty() || name.size() > dns_name_max) return false;
  for (;;) {
    const auto dot = name.find('.');
    const auto label = name.substr(0, dot);
    if (!is_label(label)) return false;
    if (dot == std::string_view::npos) return !is_numeric_label(label);
    name.remove_prefix(dot + 1);
  }
}

expected<std::uint16_t> read_port(std::string_view text) {
  std::uint16_t port = 0;
  const auto end = text.data() + text.size();
  const auto [stop, ec] = std::from_chars(text.data(), end, port);
  if (ec != std::errc{} || stop != end || (text.size() > 1 && text[0] == '0')) return error{errc::bad_value, "port"};
  return port;
}

// The zone keeps its case, because the names of interfaces are case-sensitive.
expected<std::string> read_ipv6_host(std::string_view text) {
  const auto percent = text.find('%');
  const auto ip = read_ipv6(std::string{text.substr(0, percent)});
  if (!ip) return error{errc::bad_value, "IPv6 address"};
  char shortest[INET6_ADDRSTRLEN];
  std::string host{inet_ntop(AF_INET6, ip->data(), shortest, sizeof shortest)};
  if (percent == std::string_view::npos) return host;
  if (!internal::is_link_local_ipv6(host))
    return error{errc::bad_value, "only a link-local address (fe80::/10) can name an interface"};
  const auto zone = text.substr(percent + 1);
  if (zone.empty() || zone.size() > zone_max || zone.find_first_of("%/[") != std::string_view::npos)
    return error{errc::bad_value, "expected an interface after the %, as in [fe80::1%eth0]:7480"};
  return host.append(text.substr(percent));
}

expected<std::string> read_host(std::string_view text, bool bracketed) {
  if (bracketed) return read_ipv6_host(text);
  const std::string host = lowered(text);
  if (read_ipv4(host) || is_dns_name(host)) return host;
  return error{errc::bad_value, "host name"};
}

expected<unit> read_host_port(std::string_view rest, transport_address& out) {
  std::string_view host = rest, port;
  const bool bracketed = rest.starts_with('[');
  if (bracketed) {
    const auto close = rest.find(']');
    if (close == std::string_view::npos || close + 1 >= rest.size() || rest[close + 1] != ':')
      return error{errc::bad_value, "expected [IPv6]:port"};
    host = rest.substr(1, close - 1);
    port = rest.substr(close + 2);
  } else {
    const auto colon = rest.rfind(':');
    if (colon == std::string_view::npos) return error{errc::bad_value, "expected host:port"};
    if (rest.find(':') != colon) return error{errc::bad_value, "an IPv6 address needs brackets, as in [::1]:7480"};
    host = rest.substr(0, colon);
    port = rest.substr(colon + 1);
  }
  HANSE_TRY(out.host, read_host(host, bracketed));
  HANSE_TRY(out.port, read_port(port));
  return ok();
}

expected<unit> read_path(std::string_view rest, transport_address& out) {
  if (!rest.starts_with('/') || rest.size() < 2) return error{errc::bad_value, "expected an absolute path"};
  out.host = rest;
  return ok();
}

expected<unit> read_name(std::string_view rest, transport_address& out) {
  const auto allowed = [](char c) { return is_lower_alnum(c) || c == '.' || c == '_' || c == '-'; };
  if (rest.empty() || rest.size() > name_max || !std::all_of(rest.begin(), rest.end(), allowed))
    return error{errc::bad_value, "expected a name of a-z 0-9 . _ -"};
  out.host = rest;
  return ok();
}

expected<unit> read_relayed(std::string_view rest, transport_address& out, std::span<const transport_traits> known) {
  const auto slash = rest.find('/');
  HANSE_CHECK(read_name(rest.substr(0, slash), out));
  if (slash == std::string_view::npos) return ok();
  HANSE_TRY(const auto location, parse_transport_address(rest.substr(slash + 1), known));
  if (location.form == address_form::relayed) return error{errc::bad_value, "a relay must be dialled directly"};
  out.host += '/' + to_string(location);
  return ok();
}

address_range range_of_relay(const transport_address& address) {
  const auto location = parse_transport_address(internal::relay_location_of(address));
  if (!location) return address_range::simulated; // as for every bare name
  return location->form == address_form::opaque ? address_range::name : classify(*location);
}

address_range range_of(const ipv4& ip) noexcept {
  const auto [a, b, c, d] = ip;
  if (a == 127) return address_range::loopback;
  if (a == 10 || (a == 172 && (b & 0xf0) == 16) || (a == 192 && b == 168)) return address_range::private_use;
  if (a == 100 && (b & 0xc0) == 64) return address_range::private_use; // RFC 6598
  if (a == 169 && b == 254) return address_range::link_local;
  if (a == 198 && (b & 0xfe) == 18) return address_range::private_use;       // benchmarking; container networks use it
  if (a >= 240 && (a & b & c & d) != 255) return address_range::private_use; // reserved; they use this, too
  if (a == 0 || a >= 224) return address_range::unusable;                    // this host, multicast, broadcast
  if (a == 192 && b == 0 && (c == 0 || c == 2)) return address_range::unusable; // protocol assignments, TEST-NET-1
  if (a == 198 && b == 51 && c == 100) return address_range::unusable;          // TEST-NET-2
  if (a == 203 && b == 0 && c == 113) return address_range::unusable;           // TEST-NET-3
  return address_range::global;
}

// The IPv4 address that `ip` contains, if any.
std::optional<ipv4> embedded(const ipv6& ip) noexcept {
  static constexpr std::array<std::uint8_t, 12> mapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  static constexpr std::array<std::uint8_t, 12> nat64{0, 0x64, 0xff, 0x9b};
  const auto starts = [&](const auto& prefix) { return std::equal(prefix.begin(), prefix.end(), ip.begin()); };
  if (starts(mapped) || starts(nat64)) return ipv4{ip[12], ip[13], ip[14], ip[15]};
  if (ip[0] == 0x20 && ip[1] == 0x02) return ipv4{ip[2], ip[3], ip[4], ip[5]}; // 6to4
  return std::nullopt;
}

bool is_link_local(const ipv6& ip) noexcept {
  return ip[0] == 0xfe && (ip[1] & 0xc0) == 0x80;
}

address_range range_of(const ipv6& ip) noexcept {
  if (const auto v4 = embedded(ip)) return range_of(*v4);
  static constexpr ipv6 loopback{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1};
  if (ip == loopback) return address_range::loopback;
  if ((ip[0] & 0xfe) == 0xfc) return address_range::private_use;
  if (is_link_local(ip)) return address_range::link_local;
  if (ip[0] == 0xfe && (ip[1] & 0xc0) == 0xc0) return address_range::private_use; // site-local, deprecated
  if (ip[0] == 0x20 && ip[1] == 0x01 && ip[2] == 0x0d && ip[3] == 0xb8) return address_range::unusable; // documentation
  if ((ip[0] & 0xe0) == 0x20) return address_range::global; // only 2000::/3 is routed
  return address_range::unusable;
}

address_range range_of_name(std::string_view name) noexcept {
  if (name == "localhost" || name.ends_with(".localhost")) return address_range::loopback;
  if (name.ends_with(".local")) return address_range::link_local;
  return address_range::name;
}

} // namespace

expected<transport_address> parse_transport_address(std::string_view text, std::span<const transport_traits> known) {
  if (text.size() > transport_address_size_max) return errc::too_long;
  if (!is_printable(text)) return error{errc::bad_value, "unprintable character"};
  const auto colon = text.find("://");
  if (colon == std::string_view::npos) return error{errc::bad_value, "expected scheme://"};
  transport_address out;
  out.scheme = lowered(text.substr(0, colon));
  if (!is_scheme(out.scheme)) return error{errc::bad_value, "scheme"};
  const auto rest = text.substr(colon + 3);
  const auto* traits = find_transport(out.scheme, known);
  out.form = traits ? traits->form : address_form::opaque;
  switch (out.form) {
  case address_form::host_port:
    HANSE_CHECK(read_host_port(rest, out));
    break;
  case address_form::path:
    HANSE_CHECK(read_path(rest, out));
    break;
  case address_form::name:
    HANSE_CHECK(read_name(rest, out));
    break;
  case address_form::opaque:
    out.host = rest;
    break;
  case address_form::relayed:
    HANSE_CHECK(read_relayed(rest, out, known));
    break;
  }
  return out;
}

std::string to_string(const transport_address& a) {
  std::string out = a.scheme + "://";
  if (a.form != address_form::host_port) return out + a.host;
  const bool v6 = a.host.find(':') != std::string::npos;
  return out + (v6 ? "[" + a.host + "]" : a.host) + ":" + std::to_string(a.port);
}

std::string_view to_string(address_range range) noexcept {
  static constexpr std::string_view names[]{"global",   "private", "loopback",      "link-local",
                                            "unusable", "name",    "local machine", "simulated"};
  return names[static_cast<std::size_t>(range)];
}

expected<address_range> classify_ip(std::string_view ip) {
  const std::string text{ip.substr(0, ip.find('%'))};
  if (const auto v4 = read_ipv4(text)) return range_of(*v4);
  if (const auto v6 = read_ipv6(text)) return range_of(*v6);
  return error{errc::bad_value, "IP address"};
}

address_range classify(const transport_address& address) {
  switch (address.form) {
  case address_form::host_port:
    if (const auto range = classify_ip(address.host)) return *range;
    return range_of_name(address.host);
  case address_form::path:
    return address_range::local_machine;
  case address_form::name:
    return address_range::simulated;
  case address_form::relayed:
    return range_of_relay(address);
  case address_form::opaque:
    break;
  }
  return address_range::unusable;
}

bool is_private(address_range range) noexcept {
  return range == address_range::private_use || range == address_range::loopback ||
         range == address_range::link_local || range == address_range::local_machine;
}

bool are_private(std::span<const std::string> addresses, std::span<const transport_traits> known) {
  std::vector<address_range> own, of_relays;
  for (const auto& text : addresses) {
    const auto address = parse_transport_address(text, known);
    const auto range = address ? classify(*address) : address_range::unusable;
    if (range == address_range::simulated) continue;
    (address && address->form == address_form::relayed ? of_relays : own).push_back(range);
  }
  const auto& ranges = own.empty() ? of_relays : own;
  return !ranges.empty() && std::ranges::all_of(ranges, is_private);
}

bool internal::is_link_local_ipv6(std::string_view host) {
  const auto ip = read_ipv6(std::string{host.substr(0, host.find('%'))});
  return ip && is_link_local(*ip);
}

std::vector<weighted_address> internal::without_zones(std::vector<weighted_address> addresses) {
  for (auto& a : addresses) {
    const auto host = a.address.find("://[");
    const auto zone = a.address.find('%', host), end = a.address.find(']', host);
    if (zone < end && end != std::string::npos) a.address.erase(zone, end - zone);
  }
  return addresses;
}

std::string internal::relay_of(const transport_address& address) {
  return address.form == address_form::relayed ? address.host.substr(0, address.host.find('/')) : std::string{};
}

std::string internal::relay_location_of(const transport_address& address) {
  const auto slash = address.form == address_form::relayed ? address.host.find('/') : std::string::npos;
  return slash == std::string::npos ? std::string{} : address.host.substr(slash + 1);
}

} // namespace hanse
