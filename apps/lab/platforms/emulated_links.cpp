// One thread handles all links. It polls the devices until the next packet is due.
// Packets from a node pass at once. Packets to a node are delayed and lost, as with netem on the bridge's port.
#include "hanse/lab/platforms/emulated_links.hpp"

#include "hanse/text/text_file.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <unistd.h>

namespace hanse::app {
namespace {

constexpr auto device = "/dev/net/tun";
constexpr std::size_t frame_max = 65'536;  // larger than any frame of a tap device without offloads
constexpr std::size_t frames_at_once = 64; // read from one device before the next one has its turn
constexpr std::size_t broken_max = 100;    // failed reads after which a device is ignored
constexpr int carrier_niceness = -20;      // the highest priority

/// An Ethernet frame begins with the addresses of its receiver and its sender, of six bytes each.
std::string sender_of(const char* frame) {
  return {frame + 6, 6};
}

} // namespace

std::size_t packets_max(const sim_path& path) noexcept {
  constexpr std::uint64_t queue_ms = 200, bytes_of_packet = 1500;
  if (path.bytes_per_second == 0) return link_packets_max;
  const auto data = path.bytes_per_second * (path.latency_max + queue_ms) / 1000;
  return std::clamp<std::size_t>(data / bytes_of_packet, 32, link_packets_max);
}

expected<unique_fd> make_tap(int network, const std::string& name) {
  expected<unique_fd> made{errc::internal};
  std::thread{[&] {
    if (::setns(network, CLONE_NEWNET) != 0) {
      made = io_failure("the network namespace", errno);
      return;
    }
    unique_fd tap{::open(device, O_RDWR | O_CLOEXEC | O_NONBLOCK)};
    ifreq request{};
    request.ifr_flags = IFF_TAP | IFF_NO_PI;
    std::strncpy(request.ifr_name, name.c_str(), IFNAMSIZ - 1);
    if (!tap || ::ioctl(tap.get(), TUNSETIFF, &request) != 0)
      made = io_failure(device, errno);
    else
      made = std::move(tap);
  }}.join();
  return made;
}

emulated_links::~emulated_links() {
  stopping_.set();
  if (thread_.joinable()) thread_.join();
}

void emulated_links::add(unique_fd node, unique_fd port) {
  auto l = std::make_unique<link>();
  l->node = std::move(node);
  l->port = std::move(port);
  links_.push_back(std::move(l));
}

void emulated_links::start() {
  thread_ = std::thread{[this] { work(); }};
}

void emulated_links::shape(std::size_t from, std::size_t to, const sim_path& path) {
  std::lock_guard lock{mutex_};
  links_[to]->ways[from].path = path;
}

/// This thread is the network of all nodes. With no more than a fair share of the processors, it would hold packets
/// back for seconds while many nodes are busy, and their links would time out.
void emulated_links::work() {
  ::setpriority(PRIO_PROCESS, 0, carrier_niceness); // on Linux, of this thread only; needs CAP_SYS_NICE, else it stays
  std::vector<char> buffer(frame_max);
  std::vector<pollfd> polled;
  while (!stopping_.is_set()) {
    polled.assign(1, {stopping_.fd(), POLLIN, 0});
    auto due = clock::now() + std::chrono::seconds{1};
    for (auto& l : links_) {
      auto events = static_cast<short>(l->broken < broken_max ? POLLIN : 0);
      polled.push_back({events == 0 ? -1 : l->node.get(), events, 0});
      polled.push_back({events == 0 ? -1 : l->port.get(), events, 0});
      if (!l->waiting.empty()) due = std::min(due, l->waiting.begin()->first);
    }
    auto left = std::max(clock::duration::zero(), due - clock::now());
    timespec wait{static_cast<time_t>(left / std::chrono::seconds{1}),
                  static_cast<long>((left % std::chrono::seconds{1}) / std::chrono::nanoseconds{1})};
    if (::ppoll(polled.data(), polled.size(), &wait, nullptr) < 0 && errno != EINTR) return;
    for (std::size_t i = 0; i < links_.size(); ++i) {
      if (polled[1 + 2 * i].revents != 0) carry(i);
      if (polled[2 + 2 * i].revents != 0) receive(*links_[i], buffer);
      deliver(*links_[i], clock::now());
    }
  }
}

/// Passes packets from the node to the bridge.
void emulated_links::carry(std::size_t number) {
  auto& l = *links_[number];
  char frame[frame_max];
  for (std::size_t i = 0; i < frames_at_once; ++i) {
    auto n = ::read(l.node.get(), frame, sizeof frame);
    if (n < 0 && errno != EAGAIN && errno != EINTR) ++l.broken;
    if (n <= 0) return;
    senders_[sender_of(frame)] = number;
    // A port that accepts no more loses the packet, as a full queue does.
    if (::write(l.port.get(), frame, static_cast<std::size_t>(n)) < 0) continue;
  }
}

/// Takes packets from the bridge, and decides when each of them reaches the node, if at all.
void emulated_links::receive(link& l, std::vector<char>& buffer) {
  for (std::size_t i = 0; i < frames_at_once; ++i) {
    auto n = ::read(l.port.get(), buffer.data(), buffer.size());
    if (n < 0 && errno != EAGAIN && errno != EINTR) ++l.broken;
    if (n <= 0) return;
    std::lock_guard lock{mutex_};
    const auto sender = senders_.find(sender_of(buffer.data())); // none if the bridge itself has sent it
    auto& way = l.ways[sender == senders_.end() ? links_.size() : sender->second];
    const auto& p = way.path;
    if (std::uniform_int_distribution{0U, 999U}(random_) < p.loss_permille) continue;
    if (l.waiting.size() >= packets_max(p)) continue;
    auto at = clock::now();
    if (p.bytes_per_second > 0) {
      at = std::max(at, l.free) + std::chrono::microseconds{1'000'000 * n / static_cast<ssize_t>(p.bytes_per_second)};
      l.free = at;
    }
    at += std::chrono::microseconds{std::uniform_int_distribution{p.least_us(), p.most_us()}(random_)};
    way.last = std::max(at, way.last);
    l.waiting.emplace(way.last, std::vector(buffer.begin(), buffer.begin() + n));
  }
}

void emulated_links::deliver(link& l, clock::time_point now) {
  while (!l.waiting.empty() && l.waiting.begin()->first <= now) {
    const auto& p = l.waiting.begin()->second;
    if (::write(l.node.get(), p.data(), p.size()) < 0 && errno != EAGAIN && errno != EINTR) ++l.broken;
    l.waiting.erase(l.waiting.begin());
  }
}

} // namespace hanse::app
