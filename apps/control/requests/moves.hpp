// The requests that move an engine to another node or a file, and that restore one from a backup. An exported engine
// stays a nlohmann::json, because files have it in the same form.
#pragma once

#include "hanse/control/requests/engines.hpp"

namespace hanse::app {

/// An engine that has stopped for an export.
struct left_engine : named_engine {
  std::filesystem::path file = {};
  std::optional<nlohmann::json> engine = {}, encrypted = {};
  std::optional<bool> kept = {}, has_passphrase = {}, repeated = {};

  void fields(field_list& f) {
    named_engine::fields(f);
    f("file", file);
    f("engine", engine);
    f("encrypted", encrypted, "the engine as a file has it with the node's passphrase");
    f("kept", kept);
    f("has_passphrase", has_passphrase, "whether the node's own keys are encrypted");
    f("repeated", repeated);
  }
};

struct export_engine_request {
  static constexpr request_info info{
      "export_engine", audience::hanse,
      "Stops an engine, and writes it to `file`, or returns it with its key for the node `to`."};
  std::string engine = {}, to = {};
  std::filesystem::path file = {}, temporary = {};
  std::optional<bytes> passphrase = {};

  void fields(field_list& f) {
    f("engine", engine).required();
    f("to", to, "a node's identity, or `file` if the caller writes the file `temporary`");
    f("file", file);
    f("temporary", temporary);
    f("passphrase", passphrase, "encrypts the key in `file`");
  }

  using reply = left_engine;
};

struct export_data_request {
  static constexpr request_info info{"export_data", audience::hanse, "Returns a part of an exported engine's data."};
  nlohmann::json engine = {};
  std::uint64_t part = 0;

  void fields(field_list& f) {
    f("engine", engine, "as exported").required();
    f("part", part, "0, 1, …").range(0, INT64_MAX);
  }

  struct reply {
    bytes data = {};

    void fields(field_list& f) { f("data", data, "empty at the end"); }
  };
};

struct name_export_request {
  static constexpr request_info info{
      "name_export", audience::hanse,
      "Says that the caller is about to rename `temporary`. Until then, a restart of the node undoes the "
      "export."};
  nlohmann::json engine = {};
  std::filesystem::path file = {};

  void fields(field_list& f) {
    f("engine", engine, "as exported").required();
    f("file", file).required();
  }

  using reply = empty_reply;
};

struct finish_export_request {
  static constexpr request_info info{"finish_export", audience::hanse, "Erases an engine that has arrived elsewhere."};
  nlohmann::json engine = {};

  void fields(field_list& f) { f("engine", engine, "as exported").required(); }

  using reply = named_engine;
};

struct import_data_request {
  static constexpr request_info info{"import_data", audience::hanse, "Stores a part of an arriving engine's data."};
  nlohmann::json engine = {};
  std::uint64_t part = 0;
  bytes data = {};
  bool take_over = false;

  void fields(field_list& f) {
    f("engine", engine, "as exported").required();
    f("part", part).range(0, INT64_MAX);
    f("data", data).required();
    f("take_over", take_over);
  }

  using reply = empty_reply;
};

/// An engine that an import has started.
struct arrived_engine : started_engine {
  std::optional<bool> removed = {};

  void fields(field_list& f) {
    started_engine::fields(f);
    f("removed", removed, "whether `file` is gone");
  }
};

struct import_engine_request {
  static constexpr request_info info{"import_engine", audience::hanse,
                                     "Starts an exported engine, which is in `file` or `engine`."};
  std::filesystem::path file = {}, source = {};
  std::optional<nlohmann::json> engine = {};
  std::optional<bytes> passphrase = {};
  bool from_file = false, take_over = false;

  void fields(field_list& f) {
    f("file", file);
    f("source", source, "the file of `engine`, which the node removes");
    f("engine", engine, "as exported");
    f("passphrase", passphrase, "of `file`");
    f("from_file", from_file, "an engine without data may be imported again");
    f("take_over", take_over);
  }

  using reply = arrived_engine;
};

struct cancel_import_request {
  static constexpr request_info info{
      "cancel_import", audience::hanse,
      "Ends a move. If the engine is not `imported`, it never will be, so its old node may take it back."};
  nlohmann::json engine = {};

  void fields(field_list& f) { f("engine", engine, "as exported").required(); }

  struct reply {
    bool imported = false;

    void fields(field_list& f) { f("imported", imported); }
  };
};

struct restored_row {
  bytes key = {}, value = {};

  void fields(field_list& f) {
    f("key", key).required();
    f("value", value).required();
  }
};

struct restore_engine_request {
  static constexpr request_info info{"restore_engine", audience::hanse,
                                     "Replaces an engine's data with rows from a backup, once the last part has come."};
  std::string engine = {};
  std::uint64_t part = 0;
  std::vector<restored_row> rows = {};
  bool last = false;

  void fields(field_list& f) {
    f("engine", engine, "an identity").required();
    f("part", part, "0, 1, …").range(0, INT64_MAX);
    f("rows", rows);
    f("last", last);
  }

  using reply = started_engine;
};

using move_requests =
    request_list<export_engine_request, export_data_request, name_export_request, finish_export_request,
                 import_data_request, import_engine_request, cancel_import_request, restore_engine_request>;

} // namespace hanse::app
