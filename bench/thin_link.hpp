// The least that a link must do if each message is to be signed, encrypted and verified. It has no router, no envelope,
// no limits and no actors of its own. One thread writes, and one reads. So its speed is a bound for Hanse's.
#pragma once

#include "bench/stacks.hpp"

#include "hanse/crypto/keys.hpp"
#include "hanse/transport/session/secure_session.hpp"

#include <condition_variable>
#include <deque>
#include <mutex>

namespace bench {

/// Lives until its process ends.
class thin_link {
public:
  struct head {
    std::uint64_t request = 0; ///< 0 for a one-way message
    std::uint32_t receiver = 0, size = 0;
  };
  struct message {
    head to;
    hanse::byte_view body;
  };
  using receiver = std::function<void(const std::vector<message>&)>;

  /// Connects the two processes. In the workload `reliable`, each batch is written to disk before `take` gets it.
  thin_link(const process& self, receiver take);

  void start();                                                              ///< starts its threads
  void send(std::uint64_t request, std::uint32_t to, hanse::byte_view body); ///< blocks under congestion

private:
  struct batch {
    hanse::bytes data; ///< size, signature and messages
    std::size_t count = 0;
  };

  void write_batches();
  void read_batches();
  [[noreturn]] void lose_peer() const;
  void write(hanse::bytes& ciphertext) const;
  void receive();
  void read(std::span<std::byte> plaintext);

  const bool is_server_;
  const hanse::key_pair key_;
  const receiver take_;
  const int socket_;
  int journal_ = -1;
  hanse::bytes input_ = hanse::bytes(256 * 1024);
  hanse::byte_view unread_; ///< part of input_

  std::mutex session_mutex_;
  std::unique_ptr<hanse::secure_session> session_;

  std::mutex mutex_; ///< guards the members below
  std::condition_variable has_batch_, has_room_;
  std::deque<batch> waiting_;
  std::vector<hanse::bytes> spare_; ///< buffers are used again, so that none causes page faults
};

} // namespace bench
