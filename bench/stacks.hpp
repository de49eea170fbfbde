// The stacks that end_to_end.cpp compares, and the workloads that each of them runs. A server counts the messages that
// it gets, and answers each call with that count.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>

#include <semaphore.h>

namespace bench {

using clock_type = std::chrono::steady_clock;

inline double seconds_since(clock_type::time_point began) {
  return std::chrono::duration<double>(clock_type::now() - began).count();
}

/// Traffic in bursts. A burst is `messages` one-way messages of `size` bytes, or else one call. Each stack paces
/// one-way messages in its own best way.
struct flood {
  std::uint64_t bursts, under_way; ///< at most `under_way` bursts are unfinished, if the stack counts them
  std::uint64_t messages = 0;
  std::size_t size = 0;
};

/// Sends a flood from this thread. `tell` blocks under congestion, and `await_answer` until one more call is answered.
template <class Tell, class Call, class Await>
void send_flood(const flood& traffic, Tell tell, Call call, Await await_answer) {
  for (std::uint64_t i = 0; i < traffic.bursts * traffic.messages; ++i) tell();
  for (std::uint64_t i = 0; traffic.messages == 0 && i < traffic.bursts + traffic.under_way; ++i) {
    if (i >= traffic.under_way) await_answer();
    if (i < traffic.bursts) call();
  }
}

/// Counts answers. std::counting_semaphore of GCC 12 can miss a wake-up (GCC bug 104928).
class semaphore {
public:
  semaphore() { sem_init(&value_, 0, 0); }
  void release() { sem_post(&value_); }
  void acquire() {
    while (sem_wait(&value_) != 0) {
    }
  }

private:
  sem_t value_;
};

/// The client of a stack.
struct client {
  std::function<void(const flood&)> send; ///< returns when all is sent, and every call is answered
  std::function<std::uint64_t()> count;   ///< one call, to another receiver than that of the flood
};

/// One process of a pair. The server prints its address and waits for SIGTERM. The client runs the workload.
struct process {
  bool is_server;
  std::string workload;
  std::string address; ///< what the server printed
};

/// If this variable is set in the environment, workloads are too short to measure and only show that they work.
inline constexpr const char* quick_variable = "HANSE_BENCH_QUICK";

/// Runs a workload by its name, and prints its figures, one "name value" per line. Fails if a message gets lost.
void run_workload(const std::string& name, const client& stack);

/// Prints the server's address, and blocks until this process gets SIGTERM.
void serve_until_sigterm(const std::string& address);

/// Returns a TCP connection between the two processes. The server prints its port first.
int connect_pair(const process& self);

[[noreturn]] void fail(const std::string& why);

template <class Expected>
auto value_or_fail(Expected result) {
  if (!result) fail(to_string(result.error()));
  return std::move(*result);
}

/// Makes a temporary directory, which end_to_end.cpp removes.
std::filesystem::path scratch_directory();

/// Writes cert.pem and key.pem for 127.0.0.1 into a new temporary directory, and returns it.
std::filesystem::path make_certificate();

enum class settings {
  chosen,   ///< hanse::system_config
  plain,    ///< the defaults of CAF and the allocator
  stealing, ///< as `chosen`, with the scheduler of stealing.hpp
  remoting, ///< as `chosen`, with hanse::remoting, so all messages are reliable
};

void run_hanse(const process& self, settings which);

/// Runs Hanse with engines that are classes, and whose coroutines make the calls.
void run_classes(const process& self);

/// Runs the same actors with the same settings over a thin_link. In `local`, they are plain CAF actors.
void run_thin(const process& self);

/// Runs CAF's middleman over TLS, with this policy of its scheduler. With `sharing`, its own thread deserialises the
/// messages. It needs `scripts/bootstrap --caf-io`.
void run_caf(const process& self, const char* policy);

/// Runs the program of `run_caf` with hanse::remoting in place of the middleman.
void run_ported(const process& self, const char* policy);

/// Runs NATS over TLS. Its server is a third process.
void run_nats(const process& self);

/// Runs two Zenoh peers over TLS.
void run_zenoh(const process& self);

/// Runs round trips over a bare socket, with nothing but their signatures.
void run_bare(const process& self);

} // namespace bench
