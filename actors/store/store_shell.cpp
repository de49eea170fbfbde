#include "hanse/actors/store/store_shell.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/internal/supervision.hpp"
#include "hanse/protocols/routing/advert_store.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse {

store_shell::store_shell(pointer self, std::shared_ptr<record_store> db, services_ptr services)
    : self_(self), db_(std::move(db)), services_(std::move(services)) {
  compat::ignore_stray_errors(self_);
  internal::supervise(services_, self_, "the store", internal::after_failure::waits_for_stop);
}

store_actor::behavior_type store_shell::make_behavior() {
  return {
      [this](write_atom, std::vector<record>& records) -> caf::result<void> {
        auto promise = self_->make_response_promise<void>();
        if (pending_.empty() && waiting_.empty()) compat::send(self_, self_, flush_atom_v);
        if (pending_.empty()) pending_.swap(records);
        pending_.insert(pending_.end(), std::make_move_iterator(records.begin()),
                        std::make_move_iterator(records.end()));
        waiting_.push_back(promise);
        return promise;
      },
      [this](load_atom, const std::string& table) -> caf::result<std::vector<record>> {
        if (!db_) return std::vector<record>{};
        commit();
        return answer_of(load(table));
      },
      [this](flush_atom) { commit(); },
      [this](stop_atom) {
        commit();
        db_.reset();
        self_->quit();
      },
  };
}

/// Fails if a record is damaged. Only adverts are dropped instead, because peers tell them again.
expected<std::vector<record>> store_shell::load(const std::string& table) {
  HANSE_TRY(auto records, db_->load(table));
  const auto is_damaged = [](const record& r) { return r.value.empty(); };
  std::vector<record> damaged;
  std::ranges::copy_if(records, std::back_inserter(damaged), is_damaged);
  if (damaged.empty()) return records;
  const auto what = "node.db has a damaged row of " + database::owner_of(damaged.front());
  if (table != advert_table) return error{errc::bad_checksum, what + ". Restore a backup"};
  services_->log(log_level::error, "not_restored", {{"reason", what + "; a peer or its trust is forgotten"}});
  HANSE_CHECK(db_->write(damaged));
  std::erase_if(records, is_damaged);
  return records;
}

void store_shell::commit() {
  if (waiting_.empty()) return;
  auto written = services_->before_commit();
  if (written && db_) written = db_->write(pending_);
  for (auto& promise : waiting_) {
    if (written)
      promise.deliver();
    else
      promise.deliver(to_caf(written.error()));
  }
  pending_.clear();
  waiting_.clear();
  if (!written) {
    services_->log(log_level::error, "store_failed", {{"reason", to_string(written.error())}});
    if (services_->on_fatal) services_->on_fatal(written.error());
  }
}

} // namespace hanse
