// All that a node stores for an engine, as a stream of bytes for a file or another node. The stream is a sequence of
// pages, so it may be larger than memory. A page is its size as 4 bytes (big-endian), a msgpack list of rows, and a
// BLAKE2b-256 of the previous page's hash and this list. The last page has no rows.
#pragma once

#include "hanse/actors/engine_data.hpp"
#include "hanse/crypto/hash.hpp"

namespace hanse::app {

/// What the rows of a stream are.
enum class streamed_rows : std::uint8_t { data, idempotency_keys };

/// Reads the data of an engine that does not run.
class engine_data_reader {
public:
  /// `version` identifies the move. Only a writer with the same engine and version accepts the stream.
  engine_data_reader(node& host, const identity& engine, std::uint64_t version, streamed_rows kind);

  /// Returns the next bytes, at most `size_max`; none at the end. Error: `io_error`.
  expected<bytes> next(std::size_t size_max);

private:
  expected<std::vector<key_value_write>> next_rows();
  expected<unit> read_page();

  node* host_;
  identity engine_;
  streamed_rows kind_;
  std::optional<std::vector<key_value_write>> unread_keys_;
  digest hash_;
  bytes last_;
  bytes unsent_;
  bool has_read_rows_ = false; ///< the digests of its exported states follow
  bool has_ended_ = false;
};

/// Stores such a stream for an engine that does not run.
class engine_data_writer {
public:
  engine_data_writer(node& host, const identity& engine, std::uint64_t version, streamed_rows kind);

  /// Takes the next bytes, and stores the pages that they complete. Errors: `bad_checksum`, `io_error`.
  expected<unit> add(byte_view part);

  /// Checks that the whole stream is durable. Error: `truncated`.
  expected<unit> finish() const;

private:
  expected<unit> write_page(byte_view page, byte_view hash);

  node* host_;
  identity engine_;
  streamed_rows kind_;
  digest hash_;
  bytes unwritten_;
  bool has_ended_ = false;
};

/// Whether the node stores anything for this engine. Error: `io_error`.
expected<bool> has_engine_data(node& host, const identity& engine);

} // namespace hanse::app
