// What all stacks of end_to_end.cpp have in common. See stacks.hpp.
#include "bench/stacks.hpp"

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <thread>
#include <vector>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

namespace bench {

namespace {

std::uint64_t scaled(std::uint64_t count) {
  return std::getenv(quick_variable) ? count / 100 + 1 : count;
}

void print_figure(const char* name, double value) {
  std::printf("%s %f\n", name, value);
  std::fflush(stdout);
}

void print_round_trips(const client& stack, std::uint64_t count) {
  std::vector<double> times_us(scaled(count));
  for (auto& time : times_us) {
    const auto began = clock_type::now();
    (void)stack.count();
    time = seconds_since(began) * 1e6;
  }
  std::ranges::sort(times_us);
  print_figure("p50_us", times_us[times_us.size() / 2]);
  print_figure("p99_us", times_us[times_us.size() * 99 / 100]);
}

/// Sends a flood, and returns the bursts per second until the server has counted all its messages.
double bursts_per_s(const client& stack, flood traffic) {
  traffic.bursts = std::max(scaled(traffic.bursts), traffic.under_way);
  const auto expected = stack.count() + traffic.bursts * traffic.messages;
  const auto began = clock_type::now();
  stack.send(traffic);
  for (const auto sent = clock_type::now(); stack.count() < expected;)
    if (seconds_since(sent) > 30) fail(std::to_string(expected - stack.count()) + " messages got lost");
  return static_cast<double>(traffic.bursts) / seconds_since(began);
}

double messages_per_s(const client& stack, const flood& traffic) {
  return bursts_per_s(stack, traffic) * static_cast<double>(traffic.messages);
}

double megabytes_per_s(const client& stack, std::uint64_t bursts) {
  const flood large{.bursts = bursts, .under_way = 8, .messages = 8, .size = 65'536};
  return messages_per_s(stack, large) * static_cast<double>(large.size) / 1e6;
}

} // namespace

void run_workload(const std::string& name, const client& stack) {
  const flood small{.bursts = 2000, .under_way = 16, .messages = 500, .size = 128};
  const flood calls{.bursts = 40'000, .under_way = 64};
  // The warm-up is too small to count as a transfer. After one, the next `count` would make Hanse pace the workload.
  if (stack.send) (void)bursts_per_s(stack, {.bursts = 10, .under_way = 1, .messages = 40, .size = 128});
  if (name == "small" || name == "many" || name == "local") {
    print_figure("messages_per_s", messages_per_s(stack, small));
    if (name == "small") print_figure("messages", static_cast<double>(stack.count()));
  } else if (name == "large" || name == "doubles") {
    print_figure("mb_per_s", megabytes_per_s(stack, 1000));
  } else if (name == "calls" || name == "many_calls" || name == "reliable" || name == "quorum") {
    print_figure("calls_per_s", bursts_per_s(stack, calls));
  } else if (name == "round_trip") {
    constexpr std::uint64_t round_trips = 5000;
    print_round_trips(stack, round_trips);
    print_figure("round_trips", static_cast<double>(scaled(round_trips)));
  } else if (name == "beside_bulk") { // round trips while large messages fill the connection
    std::atomic<bool> over = false;
    std::thread bulk{[&] {
      const flood large{
          .bursts = std::max<std::uint64_t>(scaled(100), 8), .under_way = 8, .messages = 8, .size = 65'536};
      const auto began = clock_type::now();
      std::uint64_t bytes = 0;
      for (; bytes == 0 || !over; bytes += large.bursts * large.messages * large.size) stack.send(large);
      print_figure("mb_per_s", static_cast<double>(bytes) / 1e6 / seconds_since(began));
    }};
    print_round_trips(stack, 1000);
    over = true;
    bulk.join();
  } else {
    fail("there is no workload " + name);
  }
}

void serve_until_sigterm(const std::string& address) {
  std::printf("%s\n", address.c_str());
  std::fflush(stdout);
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  int number = 0;
  sigwait(&set, &number);
}

int connect_pair(const process& self) {
  sockaddr_in address{.sin_family = AF_INET, .sin_port = 0, .sin_addr = {htonl(INADDR_LOOPBACK)}, .sin_zero = {}};
  auto* name = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  if (self.is_server) {
    if (bind(fd, name, size) != 0 || listen(fd, 1) != 0 || getsockname(fd, name, &size) != 0) fail("cannot listen");
    std::printf("%d\n", ntohs(address.sin_port));
    std::fflush(stdout);
    return accept(fd, nullptr, nullptr);
  }
  address.sin_port = htons(static_cast<std::uint16_t>(std::stoi(self.address)));
  if (connect(fd, name, size) != 0) fail("cannot connect");
  return fd;
}

void fail(const std::string& why) {
  std::fprintf(stderr, "end_to_end: %s\n", why.c_str());
  std::_Exit(1);
}

std::filesystem::path scratch_directory() {
  auto name = (std::filesystem::temp_directory_path() / "hanse-bench-XXXXXX").string();
  if (!mkdtemp(name.data())) fail("cannot make the directory " + name);
  return name;
}

std::filesystem::path make_certificate() {
  auto directory = scratch_directory();
  const auto command =
      "cd '" + directory.string() +
      "' && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=bench"
      " -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
      " -out cert.pem -keyout key.pem 2>/dev/null";
  if (std::system(command.c_str()) != 0) fail("the program openssl did not make a certificate");
  return directory;
}

} // namespace bench
