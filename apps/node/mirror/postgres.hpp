// A connection to PostgreSQL, whose statements have parameters and results in binary form. Not thread-safe.
#pragma once

#include "hanse/crypto/bytes.hpp"

#include <functional>
#include <map>
#include <memory>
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

  /// `address` is a URL or a connection string of libpq. A wait for an answer fails as soon as `gives_up` is true.
  explicit postgres(
      std::string address, std::function<bool()> gives_up = [] { return false; })
      : address_(std::move(address)), gives_up_(std::move(gives_up)) {}
  postgres(const postgres&) = delete;
  postgres& operator=(const postgres&) = delete;

  /// Runs one statement as a transaction. `sql` is a literal, because its address names the prepared statement.
  expected<rows> run(const char* sql, std::initializer_list<parameter> parameters = {});

  /// Runs several statements as one transaction.
  expected<unit> run_script(const char* sql);

private:
  expected<unit> connect();
  expected<rows> await_result(int is_sent);
  error fail(std::string why);

  const std::string address_;
  const std::function<bool()> gives_up_;
  std::string warning_; ///< that the server has given for the present statement
  std::shared_ptr<pg_conn> connection_;
  std::map<const char*, std::string> prepared_;
};

} // namespace hanse::app
