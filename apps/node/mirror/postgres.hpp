// A connection to PostgreSQL, whose statements have parameters and results in binary form. Not thread-safe.
#pragma once

#include "hanse/crypto/bytes.hpp"

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <variant>

struct pg_conn;
struct pg_result;

namespace hanse::app {

/// Every failure is an `io_error`, and closes the connection. The next statement opens it again.
class postgres {
public:
  using parameter = std::variant<std::uint64_t, byte_view>; ///< a bigint or a bytea

  class rows {
  public:
    int size() const;
    byte_view bytes_at(int row, int column) const;
    std::uint64_t number_at(int row, int column) const; ///< of an integer or a boolean; 0 for NULL

  private:
    friend postgres;
    std::shared_ptr<pg_result> result_;
  };

  struct wait_hooks {
    std::function<bool()> gives_up = [] { return false; }; ///< a wait for an answer fails as soon as it is true
    std::function<void()> on_progress = [] {};             ///< bytes have moved
  };

  /// `address` is a URL or a connection string of libpq.
  postgres(std::string address, wait_hooks hooks);
  postgres(const postgres&) = delete;
  postgres& operator=(const postgres&) = delete;

  /// How many servers the address lists. It is 0 if libpq takes the server from elsewhere.
  std::size_t server_count() const { return servers_.size(); }

  /// From now on, connects only to this one of the listed servers, even if it is a standby.
  void turn_to(std::size_t server);

  /// Returns "HOST:PORT" of the server that was tried last.
  const std::string& server_name() const { return server_name_; }

  /// Runs one statement as a transaction. `sql` is a literal, because its address names the prepared statement.
  expected<rows> run(const char* sql, std::initializer_list<parameter> parameters = {});

  /// Runs several statements as one transaction.
  expected<unit> run_script(const char* sql);

private:
  struct listed_server {
    std::string host, hostaddr, port;
  };

  expected<unit> connect();
  void disconnect();
  expected<rows> await_result(int is_sent);
  error fail(std::string why);

  const std::string address_;
  const wait_hooks hooks_;
  std::vector<listed_server> servers_;
  std::optional<std::size_t> chosen_;
  std::string server_name_;
  std::string warning_; ///< that the server has given for the present statement
  std::shared_ptr<pg_conn> connection_;
  std::map<const char*, std::string> prepared_;
};

} // namespace hanse::app
