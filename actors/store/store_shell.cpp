#include "hanse/actors/store/store_shell.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse {

store_shell::store_shell(pointer self, std::shared_ptr<record_store> db, services_ptr services)
    : self_(self), db_(std::move(db)), services_(std::move(services)) {
  compat::ignore_stray_errors(self_);
}

store_actor::behavior_type store_shell::make_behavior() {
  return {
      [this](write_atom, std::vector<record>& records) -> caf::result<void> {
        auto promise = self_->make_response_promise<void>();
        if (pending_.empty() && waiting_.empty()) compat::send(self_, self_, flush_atom_v);
        std::move(records.begin(), records.end(), std::back_inserter(pending_));
        waiting_.push_back(promise);
        return promise;
      },
      [this](back_up_atom, const std::string& copy) -> caf::result<void> {
        commit();
        if (!db_) return to_caf(error{errc::not_found, "this node keeps nothing on disk"});
        return answer_of(copy_database(copy));
      },
      [this](load_atom, const std::string& table) -> caf::result<std::vector<record>> {
        if (!db_) return std::vector<record>{};
        commit();
        return answer_of(db_->load(table));
      },
      [this](flush_atom) { commit(); },
      [this](stop_atom) {
        commit();
        db_.reset();
        self_->quit();
      },
  };
}

/// Marks the copy as one. A node that starts with it then knows that it may have missed something.
expected<unit> store_shell::copy_database(const std::string& file) {
  HANSE_CHECK(db_->copy_to(file));
  HANSE_TRY(auto copy, database::open(file));
  return copy.write({copy_mark()});
}

void store_shell::commit() {
  if (waiting_.empty()) return;
  auto written = db_ ? db_->write(pending_) : ok();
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
