#include "hanse/node/commands/transfer_queue.hpp"

namespace hanse::app {

control_result transfer_queue::run(control_request& request,
                                   const std::function<control_result(control_request&)>& answer) {
  std::unique_lock lock{mutex_};
  const auto own = transfers_.emplace(transfers_.end());
  own->connection = request.connection.lock().get();
  own->is_program = request.is_program;
  admit();
  bool is_wanted = true;
  const auto is_admitted = [own] { return own->is_admitted; };
  while (is_wanted && !own->admitted.wait(lock, is_admitted, steady_now() + std::chrono::seconds{1})) {
    lock.unlock();
    is_wanted = request.progress(no_progress_);
    lock.lock();
  }
  lock.unlock();
  control_result result = error{errc::cancelled, "the client has cancelled the request"};
  const auto work = [&] {
    try {
      result = answer(request);
    } catch (const std::exception& e) {
      result = error{errc::internal, e.what()}; // as in control_backend::answer, which runs in another thread
    }
  };
  if (const auto ran = is_wanted ? run_blocking(work) : ok(); !ran) result = ran.error();
  lock.lock();
  transfers_.erase(own);
  admit();
  return result;
}

void transfer_queue::admit() {
  std::size_t running = 0, of_programs = 0;
  std::map<const void*, std::size_t> of_connection;
  const auto count = [&](const transfer& t) {
    ++running;
    ++of_connection[t.connection];
    if (t.is_program) ++of_programs;
  };
  for (const auto& t : transfers_)
    if (t.is_admitted) count(t);
  for (auto& t : transfers_) {
    if (running == transfers_max) return;
    if (t.is_admitted || (t.is_program && of_programs == program_transfers_max)) continue;
    if (of_connection[t.connection] == connection_transfers_max) continue;
    count(t);
    t.is_admitted = true;
    t.admitted.notify_all();
  }
}

} // namespace hanse::app
