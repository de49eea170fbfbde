// The store's answer to `back_up_atom`, which programs for Hanse 0.3 may send. `hanse node backup` reads a snapshot
// instead, so that the store goes on meanwhile.
#include "hanse/actors/store/store_shell.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse {

expected<unit> store_shell::copy_to(const std::string& file) {
  if (!db_) return error{errc::not_found, "this node keeps nothing on disk"};
  commit();
  HANSE_CHECK(db_->copy_to(file));
  HANSE_TRY(auto copy, database::open(file));
  return copy.write({copy_mark()});
}

} // namespace hanse
