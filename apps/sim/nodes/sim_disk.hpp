// The disk of a simulated node. It is written all the time but only read at a start, so writes are collected first.
#pragma once

#include "hanse/transport/router/router_scope.hpp"

namespace hanse::sim {

class sim_disk {
public:
  using contents = std::map<std::pair<std::string, bytes>, bytes>; ///< by table and key

  void write(record r) {
    written_.push_back(std::move(r));
    if (written_.size() >= written_max) (void)read();
  }

  contents& read() {
    for (auto& r : std::exchange(written_, {})) {
      if (r.value.empty())
        contents_.erase({r.table, r.key});
      else
        contents_[{std::move(r.table), std::move(r.key)}] = std::move(r.value);
    }
    return contents_;
  }

private:
  static constexpr std::size_t written_max = 1024;
  contents contents_;
  std::vector<record> written_;
};

} // namespace hanse::sim
