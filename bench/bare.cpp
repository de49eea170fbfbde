// The shortest signed round trip: one thread on each side signs, writes, reads and verifies. It has no actors, no
// encryption and no envelope, so it shows how much of a round trip no framework can save.
#include "bench/rates.hpp"
#include "bench/stacks.hpp"

#include "hanse/crypto/signatures/signature.hpp"

#include <sys/socket.h>

namespace bench {

namespace {

struct signed_note {
  digest content;
  signature_bytes signature;
};

void send_note(int fd, const key_pair& key, random_source& random) {
  signed_note note;
  random.fill(note.content.bytes);
  note.signature = sign_single(key, note.content);
  if (send(fd, &note, sizeof note, 0) != sizeof note) std::abort();
}

/// Returns false when the peer has closed the connection.
bool receive_note(int fd, const identity& signer) {
  signed_note note;
  if (recv(fd, &note, sizeof note, MSG_WAITALL) != sizeof note) return false;
  if (!verify_single(signer, note.content, note.signature)) std::abort();
  return true;
}

} // namespace

void run_bare(const process& self) {
  const auto server = key_of(1), client = key_of(2);
  seeded_random random{1};
  const int fd = connect_pair(self);
  if (self.is_server) {
    while (receive_note(fd, client.identity())) send_note(fd, server, random);
    return;
  }
  const auto round_trip = [&] {
    send_note(fd, client, random);
    if (!receive_note(fd, server.identity())) std::abort();
    return std::uint64_t{0};
  };
  run_workload("round_trip", {nullptr, round_trip});
}

} // namespace bench
