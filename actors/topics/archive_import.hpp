// Imports the archives in which releases up to 0.5 kept topics into their logs. actors/migrations has the functions.
#pragma once

#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/domains/migrations/stored_archive.hpp"

namespace hanse {

class topic_shell::archive_import {
public:
  explicit archive_import(topic_shell& shell) : shell_(shell) {}

  /// Reads the rows of topic_archive_table.
  void restore(const std::vector<record>& records);

  /// Begins to import the archive of a topic whose log has just opened, if there is one.
  void import(const identity& topic);

  /// Erases the archive, and releases its blocks.
  void forget(const identity& topic);

private:
  /// Events of a segment that become one entry. The last one may have a large body.
  struct imported_run {
    chain_range range;
    std::shared_ptr<const event_parcel> parcel;
    std::optional<eris_capability> body = {};
    time_ms published_ms = 0; ///< of the event with that body
  };
  struct own_archive {
    internal::stored_archive rows = {};
    std::vector<bytes> keys = {}; ///< of those rows
    std::uint64_t last_read = 0;  ///< the number of a segment
    std::deque<imported_run> runs = {};
    std::set<identity> silent_sources = {};
    bool is_importing = false;
    bool lacks_content = false; ///< this node's blocks do, so a second pass waits for other members
    bool is_second_pass = false;
  };
  struct wanted_content {
    eris_capability content;
    std::size_t size_max = 0;
    identity source; ///< the publisher of a large body, or the topic for a segment
    std::uint32_t wait_ms = 0;
    std::function<void(own_archive&, const shared_bytes&)> then;
    std::shared_ptr<bytes> data = std::make_shared<bytes>(); ///< that has come so far
  };

  void await_blocks(const identity& topic);
  void import_more(const identity& topic);
  void load(const identity& topic, wanted_content wanted);
  void load_more(const identity& topic, const wanted_content& wanted, std::uint64_t token);
  void end_load(const identity& topic, const wanted_content& wanted, const error& why);
  void read_segment(const identity& topic, own_archive& archive, const shared_bytes& wire);
  expected<internal::entry_ptr> make_entry(const identity& topic, const imported_run& run,
                                           const shared_bytes& body) const;
  void import_run(const identity& topic, const imported_run& run, const shared_bytes& body);

  topic_shell& shell_;
  std::map<identity, own_archive> own_;
};

} // namespace hanse
