// NATS over TLS. Built if CMake finds libnats. nats-server must be in PATH.
#ifdef BENCH_HAS_NATS

#include "bench/stacks.hpp"

#include <nats/nats.h>

#include <atomic>
#include <cstring>
#include <fstream>
#include <sstream>
#include <thread>
#include <vector>

#include <csignal>
#include <sys/wait.h>
#include <unistd.h>

namespace bench::nats {

namespace {

void check(natsStatus status) {
  if (status != NATS_OK) fail(std::string{"NATS: "} + natsStatus_GetText(status));
}

/// nats.h advises `at_once` for requests and replies, which would otherwise wait for a flush timer. A stream of
/// messages is faster without it.
natsConnection* connect(const std::string& url, bool at_once) {
  natsOptions* options = nullptr;
  natsConnection* connection = nullptr;
  check(natsOptions_Create(&options));
  check(natsOptions_SetURL(options, url.c_str()));
  check(natsOptions_SetSecure(options, true));
  check(natsOptions_SkipServerVerification(options, true));
  check(natsOptions_SetSendAsap(options, at_once));
  check(natsConnection_Connect(&connection, options));
  natsOptions_Destroy(options);
  return connection;
}

std::atomic<std::uint64_t> received = 0;

/// Answers messages that have a reply subject, and counts the others.
void count_or_answer(natsConnection* connection, natsSubscription*, natsMsg* message, void*) {
  if (const auto* reply = natsMsg_GetReply(message)) {
    const std::uint64_t counted = received;
    check(natsConnection_Publish(connection, reply, &counted, sizeof counted));
  } else {
    received.fetch_add(1, std::memory_order_relaxed);
  }
  natsMsg_Destroy(message);
}

/// Returns the address of the server from the file that it writes, or an empty string if it does not start.
std::string url_in(const std::filesystem::path& directory) {
  for (int i = 0; i < 500; ++i) {
    for (const auto& entry : std::filesystem::directory_iterator{directory}) {
      if (entry.path().extension() != ".ports") continue;
      std::ostringstream text;
      text << std::ifstream{entry.path()}.rdbuf();
      const auto all = text.str();
      const auto begin = all.find("tls://");
      const auto end = all.find('"', begin);
      if (begin != all.npos && end != all.npos) return all.substr(begin, end - begin);
    }
    std::this_thread::sleep_for(std::chrono::milliseconds{20});
  }
  return {};
}

void serve() {
  const auto directory = make_certificate().string();
  const auto certificate = directory + "/cert.pem", key = directory + "/key.pem";
  const auto server = fork();
  if (server == 0) {
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    close(STDOUT_FILENO); // a reader of our output must not wait for the server
    execlp("nats-server", "nats-server", "-a", "127.0.0.1", "-p", "-1", "--ports_file_dir", directory.c_str(), "--tls",
           "--tlscert", certificate.c_str(), "--tlskey", key.c_str(), "-l", (directory + "/log").c_str(), nullptr);
    _exit(127);
  }
  const auto url = url_in(directory);
  if (url.empty()) {
    kill(server, SIGKILL);
    fail("nats-server did not start");
  }
  auto* connection = connect(url, true);
  for (const auto* subject : {"sink", "other"}) {
    natsSubscription* subscription = nullptr;
    check(natsConnection_Subscribe(&subscription, connection, subject, count_or_answer, nullptr));
    check(natsSubscription_SetPendingLimits(subscription, -1, -1));
  }
  check(natsConnection_Flush(connection));
  serve_until_sigterm(url);
  kill(server, SIGTERM);
  waitpid(server, nullptr, 0); // so that its CPU time counts
}

void run_client(const process& self) {
  auto* connection = connect(self.address, self.workload == "calls");
  semaphore answers;
  const auto answered = [](natsConnection*, natsSubscription*, natsMsg* message, void* context) {
    natsMsg_Destroy(message);
    static_cast<semaphore*>(context)->release();
  };
  natsSubscription* subscription = nullptr;
  check(natsConnection_Subscribe(&subscription, connection, "answers", answered, &answers));
  const auto send = [&](const flood& traffic) {
    const std::vector<char> payload(traffic.size);
    const auto tell = [&] {
      check(natsConnection_Publish(connection, "sink", payload.data(), static_cast<int>(payload.size())));
    };
    const auto call = [&] { check(natsConnection_PublishRequest(connection, "sink", "answers", "", 0)); };
    send_flood(traffic, tell, call, [&] { answers.acquire(); });
  };
  const auto count = [&] {
    natsMsg* reply = nullptr;
    check(natsConnection_Request(&reply, connection, "other", "", 0, 60'000));
    std::uint64_t counted = 0;
    std::memcpy(&counted, natsMsg_GetData(reply), sizeof counted);
    natsMsg_Destroy(reply);
    return counted;
  };
  run_workload(self.workload, {send, count});
}

} // namespace

} // namespace bench::nats

void bench::run_nats(const process& self) {
  if (self.is_server) return nats::serve();
  nats::run_client(self);
}

#endif
