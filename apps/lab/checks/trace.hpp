// Records what happens in a run: as one hash, and, if wanted, as a log for people and for trace viewers.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <iosfwd>

namespace hanse::sim {

enum class trace_kind : std::uint8_t {
  start,
  crash,
  pause,
  fault, // of a node
  dial,
  link_up,
  link_down, // x: the other node
  send,
  receive,
  deliver,
  handled,
  confirm,
  fail, // x: message number (0: control), y: the other node or code
  drop, // x: message number, y: errc
  commit,
  disk_error,
  advert, // x: writes, or the advert's version
  heal,
  converged,
  violation, // of the whole run; node is any_node
  role,      // x: domain_role; the text says why
  written,   // x: number of a write to a register, or 0
  published, // x: event number, y: topic
  joined,    // y: topic
  event,     // x: event number, y: the publishing node
  gap,       // x: number of lost events, y: the publishing node
  proof,     // x: the accused node
  note,      // the text says what an engine or a step did; only in the log, not in the hash
};

std::string_view to_string(trace_kind k) noexcept;

struct trace_record {
  time_ms at = 0; ///< virtual, since the start
  trace_kind what{};
  std::uint32_t node = 0;
  std::uint64_t x = 0, y = 0;
  std::string text; ///< for people; not hashed
};

inline constexpr std::size_t trace_records_max = 4'000'000; ///< about 400 MiB; later ones are only counted

/// Keeps records, so that they can be written after the run.
class trace_log {
public:
  void add(trace_record record);
  std::size_t size() const noexcept { return records_.size(); }

  /// Writes one line for each record: "12.345 core3 deliver #17 from core1".
  void write_text(std::ostream& out, const std::vector<std::string>& node_names) const;

  /// Writes Chrome's Trace Event Format for chrome://tracing and ui.perfetto.dev. Nodes are processes, messages arrows.
  void write_chrome(std::ostream& out, const std::vector<std::string>& node_names) const;

private:
  std::vector<trace_record> records_;
  std::uint64_t left_out_ = 0;
};

/// Hashes records as they come, 29 little-endian bytes each, in blocks that are chained with BLAKE2b.
class trace_hash {
public:
  void add(const trace_record& record);
  digest finish();
  std::uint64_t records() const noexcept { return records_; }

private:
  void chain();

  digest state_{};
  bytes block_;
  std::uint64_t records_ = 0;
};

} // namespace hanse::sim
