// Releases up to 0.5 kept a topic in an archive: segments of events in the domain's blocks. This imports a node's own
// archive into its log, shows a log as an archive to older nodes, and reads their archives in topics that have no log.
// Its functions are defined in actors/released.
#pragma once

#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/domains/released/archive_reader.hpp"
#include "hanse/protocols/wire/quota.hpp"

namespace hanse {

class topic_shell::archives {
public:
  explicit archives(topic_shell& shell) : shell_(shell) {}

  // --- this node's own, in topic_archives.cpp ---

  void restore(const std::vector<record>& records);

  /// Begins to import the archive of a topic whose log has just opened, if there is one.
  void import(const identity& topic);

  /// Erases the archive, and releases its blocks.
  void forget(const identity& topic);

  void receive(const topic_archive_body& body);

  // --- those of older nodes, in topic_replays.cpp ---

  /// Holds a subscriber's events back until it has had `wanted` earlier ones, or no older node has any.
  void expect_replay(std::uint64_t token, const identity& topic, std::uint32_t wanted);
  void note_first(const topic_deliver& d);
  bool holds(std::uint64_t token, const topic_delivery& event);
  void topic_is_joined(const identity& topic);
  void continue_replay_later(std::uint64_t token);
  void end_replay(std::uint64_t token);
  void end_replays_in(const identity& domain);
  void drop_replay(std::uint64_t token) { replays_.erase(token); }
  void tick();
  time_ms next_timer() const;

private:
  /// Events of a segment that become one entry. The last one may have a large body.
  struct imported_run {
    chain_range range;
    std::shared_ptr<const event_parcel> parcel;
    std::optional<eris_capability> body = {};
    time_ms published_ms = 0; ///< of the event with that body
  };
  struct own_archive {
    topic_archive rows;
    archive_answer segments = {};
    archive_loss loss = {};
    std::size_t next = 0;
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
  struct replay {
    identity topic, domain;
    std::uint32_t wanted = 0;
    std::map<chain_key, std::uint64_t> first; ///< the first event of each chain that came by multicast
    std::deque<topic_delivery> held;
    std::size_t bytes = 0;
    std::unique_ptr<archive_reader> reader; ///< set once the topic is joined
    std::vector<identity> to_ask;           ///< nodes to ask for archives, the last one first
    std::set<identity> asked;               ///< nodes that have not answered yet
    time_ms answers_by = 0;                 ///< when to stop waiting for answers; 0: not waiting
    std::deque<topic_event> events;         ///< read, but not yet handed over
    std::size_t losses = 0;                 ///< segments that no node had
    bool is_last = false;                   ///< there are no more segments
    bool waits = false;                     ///< for bytes, or for the listener
  };
  using bytes_function = std::function<void(replay& r, std::vector<bytes>& data)>;

  void await_blocks(const identity& topic);
  void import_more(const identity& topic);
  void load(const identity& topic, wanted_content wanted);
  void load_more(const identity& topic, const wanted_content& wanted, std::uint64_t token);
  void end_load(const identity& topic, const wanted_content& wanted, const error& why);
  void read_segment(const identity& topic, own_archive& archive, const shared_bytes& wire);
  void import_run(const identity& topic, const imported_run& run, const shared_bytes& body);
  expected<unit> answer(const identity& to, const identity& topic, std::uint32_t count);
  void tell(const identity& to, const identity& topic, const archive_message& message);

  void begin_replay(std::uint64_t token, replay& r);
  void ask_archives(std::uint64_t token, replay& r);
  void archive_told(const identity& topic, const identity& from, const archive_message& told);
  void read_on(std::uint64_t token);
  void get_bytes(std::uint64_t token, replay& r, const eris_capability& content, std::size_t size_max,
                 bytes_function then);
  void resume(std::uint64_t token, const std::function<void(replay& r)>& then);
  void continue_history(std::uint64_t token);
  bool send_history(std::uint64_t token, replay& r);
  void get_body(std::uint64_t token, replay& r);
  void tell_loss(std::uint64_t token, const identity& topic, std::uint64_t count);

  topic_shell& shell_;
  std::map<identity, own_archive> own_;
  rate_limiter answered_{{64 << 20, SIZE_MAX, 1000}}; ///< bytes; only members get answers
  std::map<std::uint64_t, replay> replays_;           ///< by subscription
};

} // namespace hanse
