// Two Zenoh peers over TLS on loopback. Built if CMake finds zenoh-c. As in Zenoh's own examples for throughput and
// latency, a publisher blocks under congestion, and round trips are "express", which means that they are not batched.
#ifdef BENCH_HAS_ZENOH

#include "bench/stacks.hpp"

#include <zenoh.h>

#include <atomic>
#include <sstream>
#include <thread>
#include <vector>

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

namespace bench::zenoh {

namespace {

void check(z_result_t result, const char* what) {
  if (result < 0) fail(std::string{"Zenoh: "} + what + " failed with " + std::to_string(result));
}

/// Returns a loopback endpoint that is free. Zenoh does not tell which port it has chosen itself.
std::string free_endpoint() {
  sockaddr_in address{.sin_family = AF_INET, .sin_port = 0, .sin_addr = {htonl(INADDR_LOOPBACK)}, .sin_zero = {}};
  auto* name = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  if (bind(fd, name, size) != 0 || getsockname(fd, name, &size) != 0) fail("there is no free port");
  close(fd);
  return "tls/127.0.0.1:" + std::to_string(ntohs(address.sin_port));
}

/// Opens a session that knows nothing but `endpoint`. Shared memory is off, because it would bypass TLS.
z_owned_session_t open_session(bool listens, const std::string& endpoint, const std::filesystem::path& certificates) {
  std::ostringstream text;
  text << "{mode: 'peer', scouting: {multicast: {enabled: false}, gossip: {enabled: false}},"
       << (listens ? "connect" : "listen") << ": {endpoints: []}," << (listens ? "listen" : "connect")
       << ": {endpoints: ['" << endpoint << "']}, transport: {shared_memory: {enabled: false}, link: {tls: {"
       << "root_ca_certificate: " << certificates / "cert.pem" << ", listen_certificate: " << certificates / "cert.pem"
       << ", listen_private_key: " << certificates / "key.pem" << "}}}}";
  z_owned_config_t config;
  check(zc_config_from_str(&config, text.str().c_str()), "the configuration");
  z_owned_session_t session;
  check(z_open(&session, z_move(config), nullptr), "opening a session");
  return session;
}

z_view_keyexpr_t key_named(const char* name) {
  z_view_keyexpr_t key;
  check(z_view_keyexpr_from_str(&key, name), name);
  return key;
}

std::atomic<std::uint64_t> samples = 0;

void answer(z_loaned_query_t* query, void* express) {
  const std::uint64_t counted = samples;
  z_owned_bytes_t payload;
  check(z_bytes_copy_from_buf(&payload, reinterpret_cast<const std::uint8_t*>(&counted), sizeof counted), "a copy");
  z_query_reply_options_t options;
  z_query_reply_options_default(&options);
  options.is_express = *static_cast<bool*>(express);
  check(z_query_reply(query, z_query_keyexpr(query), z_move(payload), &options), "a reply");
}

void serve() {
  const auto endpoint = free_endpoint();
  const auto certificates = make_certificate();
  auto session = open_session(true, endpoint, certificates);
  const auto sink = key_named("sink"), other = key_named("other");
  z_owned_closure_sample_t on_sample;
  z_closure_sample(
      &on_sample, [](z_loaned_sample_t*, void*) { samples.fetch_add(1, std::memory_order_relaxed); }, nullptr, nullptr);
  check(z_declare_background_subscriber(z_loan(session), z_loan(sink), z_move(on_sample), nullptr), "subscribing");
  static bool express[2] = {false, true};
  for (const bool is_other : {false, true}) {
    z_owned_closure_query_t on_query;
    z_closure_query(&on_query, answer, nullptr, &express[is_other]);
    check(z_declare_background_queryable(z_loan(session), z_loan(is_other ? other : sink), z_move(on_query), nullptr),
          "declaring a queryable");
  }
  serve_until_sigterm(endpoint + ' ' + certificates.string());
}

/// Makes calls to one key.
class caller {
public:
  caller(const z_loaned_session_t* session, const char* name, bool express) {
    z_querier_options_t options;
    z_querier_options_default(&options);
    options.consolidation = z_query_consolidation_none();
    options.is_express = express;
    options.timeout_ms = 60'000;
    const auto key = key_named(name);
    check(z_declare_querier(session, &querier_, z_loan(key), &options), "declaring a querier");
    z_matching_status_t status{};
    for (const auto began = clock_type::now(); !status.matching;) {
      if (seconds_since(began) > 30) fail("Zenoh: the server was not found");
      std::this_thread::sleep_for(std::chrono::milliseconds{10});
      check(z_querier_get_matching_status(z_loan(querier_), &status), "looking for the server");
    }
  }

  void call() {
    z_owned_closure_reply_t on_reply;
    z_closure_reply(&on_reply, answered, nullptr, this);
    check(z_querier_get(z_loan(querier_), "", z_move(on_reply), nullptr), "a query");
  }

  /// Waits for one answer, and returns the latest count.
  std::uint64_t await() {
    answers_.acquire();
    return counted_;
  }

private:
  static void answered(z_loaned_reply_t* reply, void* context) {
    if (!z_reply_is_ok(reply)) fail("Zenoh: a query failed");
    auto reader = z_bytes_get_reader(z_sample_payload(z_reply_ok(reply)));
    std::uint64_t counted = 0;
    z_bytes_reader_read(&reader, reinterpret_cast<std::uint8_t*>(&counted), sizeof counted);
    static_cast<caller*>(context)->counted_ = counted;
    static_cast<caller*>(context)->answers_.release();
  }

  z_owned_querier_t querier_;
  semaphore answers_;
  std::atomic<std::uint64_t> counted_ = 0;
};

void run_client(const process& self) {
  const auto space = self.address.find(' ');
  auto session = open_session(false, self.address.substr(0, space), self.address.substr(space + 1));
  caller sink{z_loan(session), "sink", false}, other{z_loan(session), "other", true};
  z_publisher_options_t options;
  z_publisher_options_default(&options);
  options.congestion_control = Z_CONGESTION_CONTROL_BLOCK;
  z_owned_publisher_t publisher;
  const auto key = key_named("sink");
  check(z_declare_publisher(z_loan(session), &publisher, z_loan(key), &options), "declaring a publisher");
  const auto send = [&](const flood& traffic) {
    const std::vector<std::uint8_t> zeros(traffic.size + 1);
    z_owned_bytes_t payload, shared;
    check(z_bytes_copy_from_buf(&payload, zeros.data(), traffic.size), "a copy");
    const auto tell = [&] {
      z_bytes_clone(&shared, z_loan(payload));
      check(z_publisher_put(z_loan(publisher), z_move(shared), nullptr), "publishing");
    };
    send_flood(traffic, tell, [&] { sink.call(); }, [&] { (void)sink.await(); });
    z_drop(z_move(payload));
  };
  const auto count = [&] {
    other.call();
    return other.await();
  };
  run_workload(self.workload, {send, count});
}

} // namespace

} // namespace bench::zenoh

void bench::run_zenoh(const process& self) {
  if (self.is_server) return zenoh::serve();
  zenoh::run_client(self);
}

#endif
