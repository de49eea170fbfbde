#include "hanse/node/mirror/mirrored_store.hpp"

#include "hanse/actors/store/table_copy.hpp"
#include "hanse/node/mirror/mirror_tables.hpp"

#include <condition_variable>
#include <thread>

namespace hanse::app {
namespace {

constexpr std::chrono::milliseconds mirror_retry_pause{100}; ///< longer: commits go on later after a failover
constexpr std::chrono::milliseconds mirror_look_every{500};  ///< longer: an idle node notices later that it is fenced

error refusal_for(mirror_standing standing) {
  if (standing == mirror_standing::taken_over)
    return {errc::bad_config, "another machine has recovered this node from its mirror, so this one must not run. To "
                              "take the node back, run `hanse node recover` here"};
  if (standing == mirror_standing::other_history)
    return {errc::bad_config,
            "the mirror has other data of this node than the data directory. To go on with the "
            "mirror's, run `hanse node recover`. To go on with the directory's, name an empty mirror"};
  return {errc::bad_config,
          "the mirror has commits that the data directory lacks. Stop any other copy of this node, and "
          "run `hanse node recover`. To give those commits up instead, name an empty mirror"};
}

class mirrored_store final : public record_store {
public:
  mirrored_store(std::shared_ptr<record_store> local, mirror_options options)
      : local_(std::move(local)), options_(std::move(options)), status_(*options_.status),
        tables_(options_.address, options_.key,
                {[this] { return status_.ends_waiting(); }, [this] { status_.note_progress(); }}) {}

  expected<unit> open() {
    HANSE_TRY(auto head, local_head_of(*local_));
    HANSE_TRY(const auto seen, settled_head());
    const auto standing = standing_of(seen, head);
    HANSE_TRY(const auto last_address, local_address_of(*local_));
    if (head && standing == mirror_standing::older && last_address != options_.address)
      HANSE_CHECK(leave_other_mirror(last_address, *head));
    if (standing == mirror_standing::one_ahead) {
      HANSE_CHECK(tables_.read_commits(*head, *seen, [&](std::vector<record> records) {
        records.push_back(record_of(*seen));
        return local_->write(records);
      }));
      head = seen;
    } else if (standing == mirror_standing::older && (!head || head->is_given_up)) {
      system_random random;
      head = head.value_or(mirror_head{random.next_u64() >> 1, 1});
      *head = {head->history, head->epoch, head->number + 2, bytes(aead_nonce_size)}; // the mirror may be one ahead
      random.fill(head->tag);
      HANSE_CHECK(local_->write({record_of(*head)}));
    } else if (!head) {
      return refusal_for(standing);
    }
    head_ = *head;
    HANSE_CHECK(align(nullptr));
    if (last_address != options_.address) HANSE_CHECK(write({record_of_address(options_.address)}));
    // The mirror may be a copy of the old one, or the same under another URL. Only the same has that last commit.
    if (last_address != options_.address && !last_address.empty() && standing != mirror_standing::older)
      (void)mirror_tables{last_address, options_.key}.leave(head_, head_.number); // the old URL may lead nowhere now
    watcher_ = std::jthread{std::bind_front(&mirrored_store::watch, this)};
    return ok();
  }

  expected<unit> write(const std::vector<record>& records) override {
    const std::lock_guard guard{mutex_};
    if (failure_ != errc::none) return failure_;
    auto written = write_to_both(records);
    if (!written) failure_ = written.error(); // the mirror may be ahead now
    return written;
  }

  expected<std::vector<record>> load(std::string_view table) override { return local_->load(table); }
  expected<std::vector<record>> scan(std::string_view table, byte_view from, byte_view to, std::size_t limit) override {
    return local_->scan(table, from, to, limit);
  }
  expected<std::vector<record>> scan_keys(std::string_view table, byte_view from, byte_view to,
                                          std::size_t limit) override {
    return local_->scan_keys(table, from, to, limit);
  }
  expected<unit> read_all(const batch_taker& take) override { return local_->read_all(take); }

private:
  /// A copy of the configuration may still name the old mirror, and a recovery from that would forget later commits.
  expected<unit> leave_other_mirror(const std::string& address, const mirror_head& head) const {
    const auto left = address.empty() ? ok() : mirror_tables{address, options_.key}.leave(head);
    if (left || head.is_given_up) return ok();
    return error{errc::bad_config, "the setting \"mirror\" has changed, and the node cannot leave its old mirror: " +
                                       left.error().detail + ". See `hanse node give-up-mirror --stopped DIR`"};
  }

  expected<unit> write_to_both(std::vector<record> records) {
    const auto before = head_;
    if (!records.empty() && !status_.is_given_up) {
      status_.note_waiting(true);
      const auto sent = send(tables_.seal(head_, records));
      status_.note_waiting(false);
      HANSE_CHECK(sent);
    }
    head_.is_given_up = status_.is_given_up;
    if (head_ != before) records.push_back(record_of(head_));
    return local_->write(records);
  }

  /// Returns when the mirror has the commit, or has been given up.
  expected<unit> send(const mirror_tables::commit& next) {
    for (auto is_in = tables_.append(head_, next); !status_.is_given_up;) {
      if (is_in && *is_in) {
        head_ = next.head;
        note_answer(ok());
        break;
      }
      if (!is_in && is_in.code() != errc::io_error) return is_in.error();
      if (!is_in) note_answer(is_in.error());
      if (!is_in && status_.is_stopping)
        return error{errc::io_error, "the node has stopped while its mirror was away: " + is_in.error().detail};
      if (!is_in) std::this_thread::sleep_for(mirror_retry_pause);
      is_in = align(&next.head);
      if (is_in && !*is_in) is_in = tables_.append(head_, next);
    }
    return ok();
  }

  expected<std::optional<mirror_head>> settled_head() {
    HANSE_TRY(const auto silent, tables_.settle());
    HANSE_TRY(const auto seen, tables_.look());
    // Filling an old primary would put later commits on a server that its operator is about to rebuild.
    if (seen && seen->has_restarted && !silent.empty() && seen->head.number < head_.number && !head_.is_given_up)
      return error{errc::io_error, seen->server.name + " lacks commits, and " + silent.front() +
                                       " may have replaced it; start that server, or take it out of the setting"};
    status_.is_whole = seen && seen->is_whole;
    if (seen) status_.note_server(seen->server);
    return seen.transform([](const mirror_tables::state& s) { return s.head; });
  }

  /// Gives the mirror the local head, or returns true if it has the commit whose answer was lost.
  expected<bool> align(const mirror_head* in_doubt) {
    for (;;) {
      HANSE_TRY(const auto seen, settled_head());
      if (in_doubt && seen == *in_doubt) return true;
      const auto standing = standing_of(seen, head_);
      if (standing == mirror_standing::equal) return false;
      if (standing != mirror_standing::older) return refusal_for(standing);
      options_.log(log_level::warning, "mirror_filling", {{"reason", seen ? "it is older" : "it is empty"}});
      HANSE_CHECK(tables_.begin_again(seen, head_));
    }
  }

  void note_answer(const expected<unit>& answer) {
    const bool was_away = !status_.note_failure(answer ? "" : answer.error().detail).empty();
    if (was_away && answer) options_.log(log_level::info, "mirror_back", {});
    if (!was_away && !answer) options_.log(log_level::warning, "mirror_away", {{"reason", answer.error().detail}});
  }

  /// Checks the mirror also while the node is idle, and takes its snapshots on a connection of its own.
  void watch(const std::stop_token& stop) {
    const auto ends = [&] { return stop.stop_requested() || status_.is_stopping; };
    mirror_tables own{options_.address, options_.key, {[&stop] { return stop.stop_requested(); }}};
    std::mutex unused;
    std::unique_lock lock{unused};
    std::condition_variable_any sleep;
    do {
      if (status_.is_given_up) { // so that nobody recovers an outdated node
        const auto left = own.leave(present_head());
        if (left) return;
        if (left.code() != errc::io_error) return options_.on_fenced(left.error());
        continue;
      }
      const auto seen = check();
      if (!seen && seen.code() != errc::io_error) return options_.on_fenced(seen.error());
      if (!seen || !seen->wants_snapshot || !own.choose_server()) continue; // `check` reports a server that is away
      const auto taken = own.write_snapshot(*seen, *local_, [&] { return ends() || status_.is_given_up; });
      if (!taken && taken.code() != errc::cancelled)
        options_.log(log_level::warning, "mirror_snapshot_failed", {{"reason", to_string(taken.error())}});
      if (taken && check() && !seen->is_whole && status_.is_whole) options_.log(log_level::info, "mirror_filled", {});
    } while (!sleep.wait_for(lock, stop, mirror_look_every, ends));
  }

  mirror_head present_head() {
    const std::lock_guard guard{mutex_};
    return head_;
  }

  /// Returns the state of the mirror between two commits.
  expected<mirror_tables::state> check() {
    const std::lock_guard guard{mutex_};
    if (failure_ != errc::none || status_.is_given_up) return errc::io_error;
    status_.note_waiting(true);
    auto seen = tables_.look();
    if (!seen || !*seen || (*seen)->head != head_) {
      const auto aligned = align(nullptr);
      seen = aligned ? tables_.look() : aligned.error();
    }
    status_.note_waiting(false);
    if (!seen && seen.code() != errc::io_error) return failure_ = seen.error();
    note_answer(seen ? ok() : seen.error());
    if (!seen || !*seen || (*seen)->head != head_) return errc::io_error;
    status_.is_whole = (*seen)->is_whole;
    status_.note_server((*seen)->server);
    return **seen;
  }

  const std::shared_ptr<record_store> local_;
  const mirror_options options_;
  mirror_status& status_;
  std::mutex mutex_; ///< guards the next three members, and is held during a commit
  mirror_tables tables_;
  mirror_head head_; ///< of the local database
  error failure_;
  std::jthread watcher_;
};

/// The copies would go stale, and they contain the keys of engines.
expected<unit> erase_table_copies(record_store& db) {
  for (const auto table : {engine_files_table, puts_table, put_blocks_table}) {
    HANSE_TRY(auto records, db.load(table));
    for (auto& r : records) r.value.clear();
    if (!records.empty()) HANSE_CHECK(db.write(records));
  }
  return ok();
}

} // namespace

expected<std::shared_ptr<record_store>> with_mirror(std::shared_ptr<record_store> local, mirror_options options) {
  if (options.address.empty()) {
    HANSE_TRY(const auto head, local_head_of(*local));
    if (head && !head->is_given_up)
      return error{errc::bad_config,
                   "this node has a mirror, but its configuration names none. Put the setting back, or "
                   "run `hanse node give-up-mirror --stopped DIR`"};
    if (head) HANSE_CHECK(erase_table_copies(*local));
    return local;
  }
  auto made = std::make_shared<mirrored_store>(std::move(local), std::move(options));
  const auto opened = made->open();
  if (opened.code() == errc::io_error)
    return error{errc::io_error,
                 "cannot use the mirror: " + opened.error().detail + ". Check its server, and the setting \"mirror\""};
  HANSE_CHECK(opened);
  return std::shared_ptr<record_store>{std::move(made)};
}

} // namespace hanse::app
