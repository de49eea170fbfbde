// See actor_home.hpp.
#include "hanse/actors/engine/handles/actor_home.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <caf/error.hpp>

namespace hanse::internal {
namespace {

constexpr std::size_t home_process_size_max = 128; ///< bytes of text

} // namespace

void append_home(bytes& homes, const actor_address& address, const actor_home& home, const caf::node_id& writer) {
  if (!home.process || home.id >= first_alias) return; // the actor system of a simulation has no node id
  auto out = msgpack_writer::appending_to(std::move(homes));
  write_array(out, home.node, address.ref ? byte_view{address.ref.bytes} : byte_view{address.at.wire()},
              home.process == writer ? std::string{} : to_string(home.process), home.id);
  homes = std::move(out).take();
}

expected<std::vector<std::pair<actor_address, actor_home>>> decode_homes(byte_view homes, const caf::node_id& writer) {
  std::vector<std::pair<actor_address, actor_home>> all;
  while (!homes.empty()) {
    actor_home home{.node = {}, .process = writer};
    byte_view name;
    std::string process;
    msgpack_reader in{homes, SIZE_MAX};
    read_array(in, home.node, field(name, identity::size_bytes), field(process, home_process_size_max),
               field(home.id, first_alias - 1));
    if (!in.good()) return in.finish().error();
    homes = in.rest();
    if (home.id == 0 || (!process.empty() && caf::parse(process, home.process))) return errc::bad_value;
    actor_address address{home.node};
    if (name.size() == address.ref.bytes.size()) {
      std::ranges::copy(name, address.ref.bytes.begin());
    } else {
      HANSE_TRY(address.at, identity::decode_unchecked(name));
    }
    if (home.process) all.emplace_back(address, std::move(home));
  }
  return all;
}

} // namespace hanse::internal
