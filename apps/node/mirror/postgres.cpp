#include "hanse/node/mirror/postgres.hpp"

#include <algorithm>
#include <bit>
#include <chrono>
#include <dlfcn.h>
#include <format>
#include <libpq-fe.h>
#include <linux/sockios.h>
#include <poll.h>
#include <ranges>
#include <sys/ioctl.h>

namespace hanse::app {
namespace {

constexpr std::chrono::seconds postgres_silence_max{10}; ///< longer: a server that hangs delays the failover
constexpr int postgres_poll_ms = 100;                    ///< longer: giving up takes longer
constexpr Oid bigint_oid = 20, bytea_oid = 17;

/// A commit must wait for the disk and the synchronous standbys, and no time limit may cut that wait short. The limit
/// on locks ends the sessions that we have left while they waited behind such a commit. A long transaction of somebody
/// else leaves many dead versions of the head, and only a plain scan of an index learns to skip them. The planner's
/// penalty for the other scans would switch its compiler on.
constexpr const char* session_settings =
    "SET synchronous_commit = on; SET statement_timeout = 0; SET lock_timeout = '5s';"
    "SET client_min_messages = warning; SET default_transaction_isolation = 'read committed';"
    "SET enable_seqscan = off; SET enable_bitmapscan = off; SET jit = off";

/// libpq brings Kerberos, LDAP and GnuTLS with it. If the program linked them, each of its commands would start later.
struct libpq {
  void* const library = ::dlopen("libpq.so.5", RTLD_NOW | RTLD_LOCAL);
#define HANSE_LIBPQ(name)                                                                                              \
  decltype(&PQ##name) name = library ? reinterpret_cast<decltype(&PQ##name)>(::dlsym(library, "PQ" #name)) : nullptr
  HANSE_LIBPQ(clear);
  HANSE_LIBPQ(connectdbParams);
  HANSE_LIBPQ(conninfoFree);
  HANSE_LIBPQ(conninfoParse);
  HANSE_LIBPQ(consumeInput);
  HANSE_LIBPQ(errorMessage);
  HANSE_LIBPQ(finish);
  HANSE_LIBPQ(flush);
  HANSE_LIBPQ(getlength);
  HANSE_LIBPQ(getResult);
  HANSE_LIBPQ(getvalue);
  HANSE_LIBPQ(host);
  HANSE_LIBPQ(isBusy);
  HANSE_LIBPQ(ntuples);
  HANSE_LIBPQ(port);
  HANSE_LIBPQ(resultErrorField);
  HANSE_LIBPQ(resultStatus);
  HANSE_LIBPQ(sendPrepare);
  HANSE_LIBPQ(sendQuery);
  HANSE_LIBPQ(sendQueryPrepared);
  HANSE_LIBPQ(setnonblocking);
  HANSE_LIBPQ(setNoticeProcessor);
  HANSE_LIBPQ(socket);
  HANSE_LIBPQ(status);
#undef HANSE_LIBPQ
};

const libpq& pq() {
  static const libpq loaded;
  return loaded;
}

int unacknowledged_bytes(int socket) {
  int count = 0;
  return ::ioctl(socket, SIOCOUTQ, &count) == 0 ? count : 0;
}

} // namespace

postgres::postgres(std::string address, wait_hooks hooks) : address_(std::move(address)), hooks_(std::move(hooks)) {
  auto* const parsed = pq().library ? pq().conninfoParse(address_.c_str(), nullptr) : nullptr;
  if (!parsed) return; // `connect` says why
  std::map<std::string, std::vector<std::string>> lists;
  for (const auto* option = parsed; option->keyword; ++option)
    if (option->val)
      lists[option->keyword] =
          std::string_view{option->val} | std::views::split(',') | std::ranges::to<std::vector<std::string>>();
  pq().conninfoFree(parsed);
  const auto &hosts = lists["host"], &hostaddrs = lists["hostaddr"], &ports = lists["port"];
  const auto at = [](const auto& list, std::size_t i) { return i < list.size() ? list[i] : std::string{}; };
  for (std::size_t i = 0; i < std::max(hosts.size(), hostaddrs.size()); ++i) {
    // An empty port would leave the whole list in force, and a single one is that of all servers.
    const auto port = ports.size() > 1 && at(ports, i).empty() ? "5432" : at(ports, i);
    servers_.push_back({at(hosts, i), at(hostaddrs, i), port});
  }
}

void postgres::turn_to(std::size_t server) {
  if (std::exchange(chosen_, server) != server) disconnect();
}

void postgres::disconnect() {
  connection_.reset();
  prepared_.clear();
}

int postgres::rows::size() const {
  return pq().ntuples(result_.get());
}

byte_view postgres::rows::bytes_at(int row, int column) const {
  const auto size = static_cast<std::size_t>(pq().getlength(result_.get(), row, column));
  return as_byte_view(std::string_view{pq().getvalue(result_.get(), row, column), size});
}

std::uint64_t postgres::rows::number_at(int row, int column) const {
  const auto append = [](std::uint64_t sum, std::byte next) { return sum << 8 | std::to_integer<std::uint64_t>(next); };
  return std::ranges::fold_left(bytes_at(row, column), std::uint64_t{0}, append);
}

error postgres::fail(std::string why) {
  disconnect();
  std::erase(why, '\t');
  std::ranges::replace(why, '\n', ' ');
  why.erase(why.find_last_not_of(' ') + 1);
  return {errc::io_error, std::move(why)};
}

expected<unit> postgres::connect() {
  if (connection_) return ok();
  if (!pq().library) return error{errc::io_error, "libpq is not installed; on Debian, its package is libpq5"};
  auto* const parsed = pq().conninfoParse(address_.c_str(), nullptr); // libpq's own message would quote the password
  if (!parsed) return error{errc::io_error, "its URL is malformed; in a password, write each special character as %XX"};
  pq().conninfoFree(parsed);
  // What the address says overrides the values before it. Empty values after it override nothing.
  const auto server = chosen_ ? servers_[*chosen_] : listed_server{};
  const std::array<const char*, 9> names{"connect_timeout",
                                         "target_session_attrs",
                                         "application_name",
                                         "dbname",
                                         "target_session_attrs",
                                         "host",
                                         "hostaddr",
                                         "port",
                                         nullptr};
  const std::array values{"3",
                          "read-write",
                          "hanse",
                          address_.c_str(),
                          chosen_ ? "any" : "",
                          server.host.c_str(),
                          server.hostaddr.c_str(),
                          server.port.c_str()};
  connection_.reset(pq().connectdbParams(names.data(), values.data(), 1), pq().finish);
  if (connection_) server_name_ = std::format("{}:{}", pq().host(connection_.get()), pq().port(connection_.get()));
  if (pq().status(connection_.get()) != CONNECTION_OK) return fail(pq().errorMessage(connection_.get()));
  const auto note = [](void* warning, const char* text) { *static_cast<std::string*>(warning) = text; };
  pq().setNoticeProcessor(connection_.get(), note, &warning_);
  pq().setnonblocking(connection_.get(), 1);
  return run_script(session_settings);
}

expected<postgres::rows> postgres::await_result(int is_sent) {
  auto* const connection = connection_.get();
  if (is_sent == 0) return fail(pq().errorMessage(connection));
  warning_.clear();
  rows last;
  for (auto heard_at = std::chrono::steady_clock::now();;) {
    const int is_unsent = pq().flush(connection);
    if (is_unsent < 0) return fail(pq().errorMessage(connection));
    while (pq().isBusy(connection) == 0) {
      const std::shared_ptr<PGresult> next{pq().getResult(connection), pq().clear};
      // A commit whose wait for a standby is cancelled succeeds with a warning, although the standby may lack it.
      if (!next) return warning_.empty() ? expected<rows>{last} : fail(warning_);
      if (const auto status = pq().resultStatus(next.get()); status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK) {
        const char* const state = pq().resultErrorField(next.get(), PG_DIAG_SQLSTATE);
        const char* const message = pq().resultErrorField(next.get(), PG_DIAG_MESSAGE_PRIMARY);
        if (state && state == std::string_view{"55P03"})
          return fail("an earlier commit does not end; it may wait for a synchronous standby");
        return fail(message ? message : pq().errorMessage(connection));
      }
      last.result_ = next;
    }
    pollfd socket{pq().socket(connection), static_cast<short>(POLLIN | (is_unsent != 0 ? POLLOUT : 0)), 0};
    // A slow line takes bytes long before the socket counts as writable.
    const auto under_way = unacknowledged_bytes(socket.fd);
    const bool has_moved = ::poll(&socket, 1, postgres_poll_ms) > 0 || unacknowledged_bytes(socket.fd) < under_way;
    // Also without news from the socket, because libpq may have left the end of a TLS record in OpenSSL.
    if (pq().consumeInput(connection) == 0) return fail(pq().errorMessage(connection));
    if (has_moved) {
      heard_at = std::chrono::steady_clock::now();
      hooks_.on_progress();
    } else if (pq().isBusy(connection) != 0 &&
               (hooks_.gives_up() || std::chrono::steady_clock::now() > heard_at + postgres_silence_max)) {
      return fail("the server does not answer; it may wait for a synchronous standby");
    }
  }
}

expected<unit> postgres::run_script(const char* sql) {
  HANSE_CHECK(connect());
  HANSE_CHECK(await_result(pq().sendQuery(connection_.get(), sql)));
  return ok();
}

expected<postgres::rows> postgres::run(const char* sql, std::initializer_list<parameter> parameters) {
  HANSE_CHECK(connect());
  std::vector<std::uint64_t> numbers;
  numbers.reserve(parameters.size());
  std::vector<Oid> types;
  std::vector<const char*> values;
  std::vector<int> sizes;
  for (const auto& given : parameters) {
    const auto* number = std::get_if<std::uint64_t>(&given);
    if (number) numbers.push_back(std::endian::native == std::endian::big ? *number : std::byteswap(*number));
    const auto value = as_text(number ? std::as_bytes(std::span{&numbers.back(), 1}) : std::get<byte_view>(given));
    types.push_back(number ? bigint_oid : bytea_oid);
    values.push_back(value.data());
    sizes.push_back(static_cast<int>(value.size()));
  }
  const auto count = static_cast<int>(parameters.size());
  const auto [name, is_new] = prepared_.try_emplace(sql, std::to_string(prepared_.size()));
  if (is_new)
    HANSE_CHECK(await_result(pq().sendPrepare(connection_.get(), name->second.c_str(), sql, count, types.data())));
  const std::vector<int> are_binary(parameters.size(), 1);
  return await_result(pq().sendQueryPrepared(connection_.get(), name->second.c_str(), count, values.data(),
                                             sizes.data(), are_binary.data(), 1));
}

} // namespace hanse::app
