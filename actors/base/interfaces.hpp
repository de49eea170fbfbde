// The typed interfaces of Hanse's own actors, and the type-id block. Start here to see which actor sends what to which:
//   engine <- router <- link          handle of a remote engine -> router -> link
//   router - store                    router -> transport: dials, accepts, starts the links
#pragma once

#include "hanse/actors/base/messages.hpp"
#include "hanse/actors/base/service_actors.hpp"
#include "hanse/actors/base/type_ids.hpp"

#include <caf/typed_actor.hpp>

CAF_BEGIN_TYPE_ID_BLOCK(hanse, caf::id_block::hanse_types::end)

#define HANSE_ADD_MESSAGE(type) CAF_ADD_TYPE_ID(hanse, (type))
HANSE_FOR_EACH_MESSAGE(HANSE_ADD_MESSAGE)
#undef HANSE_ADD_MESSAGE

// Several actors take these, always with the same meaning.
CAF_ADD_ATOM(hanse, hanse, flush_atom) // process what was collected meanwhile
CAF_ADD_ATOM(hanse, hanse, tick_atom)  // a timer is due
CAF_ADD_ATOM(hanse, hanse, stop_atom)  // end cleanly
CAF_ADD_ATOM(hanse, hanse, link_up_atom)
CAF_ADD_ATOM(hanse, hanse, link_down_atom)
CAF_ADD_ATOM(hanse, hanse, learn_atom)      // signed adverts from other nodes or the operator
CAF_ADD_ATOM(hanse, hanse, get_advert_atom) // the signed advert of a node or domain
CAF_ADD_ATOM(hanse, hanse, list_atom)       // a report on everything that the actor has
CAF_ADD_ATOM(hanse, hanse, load_atom)       // read from disk, or from the members of a domain
CAF_ADD_ATOM(hanse, hanse, put_atom)
CAF_ADD_ATOM(hanse, hanse, publish_atom)
CAF_ADD_ATOM(hanse, hanse, check_domains_atom) // ask the domains for their members again
CAF_ADD_ATOM(hanse, hanse, wait_over_atom)     // a request with that token has waited long enough

// The store.
CAF_ADD_ATOM(hanse, hanse, write_atom)

// The router, and what it tells others.
CAF_ADD_ATOM(hanse, hanse, received_atom)
CAF_ADD_ATOM(hanse, hanse, unsent_atom)
CAF_ADD_ATOM(hanse, hanse, accept_link_atom)
CAF_ADD_ATOM(hanse, hanse, raise_ids_atom)
CAF_ADD_ATOM(hanse, hanse, keep_link_atom)
CAF_ADD_ATOM(hanse, hanse, get_link_atom)
CAF_ADD_ATOM(hanse, hanse, datagram_session_atom)
CAF_ADD_ATOM(hanse, hanse, add_engine_atom)
CAF_ADD_ATOM(hanse, hanse, remove_engine_atom)
CAF_ADD_ATOM(hanse, hanse, engine_ended_atom)
CAF_ADD_ATOM(hanse, hanse, get_engine_atom)
CAF_ADD_ATOM(hanse, hanse, list_hosted_atom)
CAF_ADD_ATOM(hanse, hanse, retire_atom)
CAF_ADD_ATOM(hanse, hanse, add_service_atom)
CAF_ADD_ATOM(hanse, hanse, add_carrier_atom)
CAF_ADD_ATOM(hanse, hanse, claim_atom)
CAF_ADD_ATOM(hanse, hanse, service_ended_atom)
CAF_ADD_ATOM(hanse, hanse, watch_engine_atom)
CAF_ADD_ATOM(hanse, hanse, unwatch_engine_atom)
CAF_ADD_ATOM(hanse, hanse, engine_reached_atom)
CAF_ADD_ATOM(hanse, hanse, handle_sent_atom)
CAF_ADD_ATOM(hanse, hanse, watch_routes_atom)
CAF_ADD_ATOM(hanse, hanse, routes_changed_atom)
CAF_ADD_ATOM(hanse, hanse, advertise_atom)
CAF_ADD_ATOM(hanse, hanse, get_introduction_atom)
CAF_ADD_ATOM(hanse, hanse, resolve_atom)
CAF_ADD_ATOM(hanse, hanse, explain_atom)
CAF_ADD_ATOM(hanse, hanse, list_peers_atom)
CAF_ADD_ATOM(hanse, hanse, list_engines_atom)
CAF_ADD_ATOM(hanse, hanse, get_addresses_atom)
CAF_ADD_ATOM(hanse, hanse, link_measured_atom)
CAF_ADD_ATOM(hanse, hanse, misbehaved_atom)
CAF_ADD_ATOM(hanse, hanse, set_trust_atom)
CAF_ADD_ATOM(hanse, hanse, set_members_atom)

// The transport, its links and its datagrams.
CAF_ADD_ATOM(hanse, hanse, listen_atom)
CAF_ADD_ATOM(hanse, hanse, dial_atom)
CAF_ADD_ATOM(hanse, hanse, dialled_atom)
CAF_ADD_ATOM(hanse, hanse, accept_ready_atom)
CAF_ADD_ATOM(hanse, hanse, memory_dial_atom)
CAF_ADD_ATOM(hanse, hanse, close_link_atom)
CAF_ADD_ATOM(hanse, hanse, link_ended_atom)
CAF_ADD_ATOM(hanse, hanse, start_link_atom)
CAF_ADD_ATOM(hanse, hanse, resume_atom)
CAF_ADD_ATOM(hanse, hanse, established_atom)
CAF_ADD_ATOM(hanse, hanse, credit_atom)
CAF_ADD_ATOM(hanse, hanse, adverts_atom)
CAF_ADD_ATOM(hanse, hanse, sealed_atom)
CAF_ADD_ATOM(hanse, hanse, drained_atom)
CAF_ADD_ATOM(hanse, hanse, closed_atom)
CAF_ADD_ATOM(hanse, hanse, datagrams_atom)
CAF_ADD_ATOM(hanse, hanse, resolved_atom)

// Domains.
CAF_ADD_ATOM(hanse, hanse, enter_atom)
CAF_ADD_ATOM(hanse, hanse, leave_atom)
CAF_ADD_ATOM(hanse, hanse, expel_atom)
CAF_ADD_ATOM(hanse, hanse, promote_atom)
CAF_ADD_ATOM(hanse, hanse, assume_complete_atom)
CAF_ADD_ATOM(hanse, hanse, get_secret_atom)
CAF_ADD_ATOM(hanse, hanse, get_enrolment_atom)
CAF_ADD_ATOM(hanse, hanse, find_domain_atom)
CAF_ADD_ATOM(hanse, hanse, find_timeout_atom)
CAF_ADD_ATOM(hanse, hanse, list_members_atom)
CAF_ADD_ATOM(hanse, hanse, list_summaries_atom)
CAF_ADD_ATOM(hanse, hanse, write_value_atom)
CAF_ADD_ATOM(hanse, hanse, get_value_atom)
CAF_ADD_ATOM(hanse, hanse, list_keys_atom)
CAF_ADD_ATOM(hanse, hanse, watch_values_atom)
CAF_ADD_ATOM(hanse, hanse, watch_domains_atom)
CAF_ADD_ATOM(hanse, hanse, draw_lace_atom)
CAF_ADD_ATOM(hanse, hanse, propose_checkpoint_atom)
CAF_ADD_ATOM(hanse, hanse, make_checkpoint_atom)
CAF_ADD_ATOM(hanse, hanse, use_blocks_atom)
CAF_ADD_ATOM(hanse, hanse, fetch_archive_atom)
CAF_ADD_ATOM(hanse, hanse, ask_to_dial_atom)

// Topics.
CAF_ADD_ATOM(hanse, hanse, add_subscriber_atom)
CAF_ADD_ATOM(hanse, hanse, remove_subscriber_atom)
CAF_ADD_ATOM(hanse, hanse, fetch_events_atom)
CAF_ADD_ATOM(hanse, hanse, keep_topic_atom)
CAF_ADD_ATOM(hanse, hanse, count_members_atom)
CAF_ADD_ATOM(hanse, hanse, report_trees_atom)

// Blocks.
CAF_ADD_ATOM(hanse, hanse, keep_atom) // keep copies of content at other members
CAF_ADD_ATOM(hanse, hanse, find_atom) // find content at the members and read it as a stream
CAF_ADD_ATOM(hanse, hanse, remove_atom)
CAF_ADD_ATOM(hanse, hanse, collect_atom)
CAF_ADD_ATOM(hanse, hanse, verify_atom)
CAF_ADD_ATOM(hanse, hanse, set_roster_atom)
CAF_ADD_ATOM(hanse, hanse, set_tree_atom)

// More of the router.
CAF_ADD_ATOM(hanse, hanse, wind_down_atom)
CAF_ADD_ATOM(hanse, hanse, keep_program_link_atom)
CAF_ADD_ATOM(hanse, hanse, heard_nearby_atom)
CAF_ADD_ATOM(hanse, hanse, address_lost_atom)
CAF_ADD_ATOM(hanse, hanse, take_over_atom)
CAF_ADD_ATOM(hanse, hanse, drop_idempotency_keys_atom)
CAF_ADD_ATOM(hanse, hanse, get_idempotency_keys_atom)
CAF_ADD_ATOM(hanse, hanse, adopt_idempotency_keys_atom)
CAF_ADD_ATOM(hanse, hanse, domains_loaded_atom)
CAF_ADD_ATOM(hanse, hanse, list_missing_causes_atom)
CAF_ADD_ATOM(hanse, hanse, end_waiting_atom)
CAF_ADD_TYPE_ID(hanse, (std::vector<hanse::internal::missing_cause>))
CAF_ADD_ATOM(hanse, hanse, stop_listening_atom)

CAF_END_TYPE_ID_BLOCK(hanse)

#define HANSE_ALLOW_UNSAFE(type) CAF_ALLOW_UNSAFE_MESSAGE_TYPE(type)
HANSE_FOR_EACH_MESSAGE(HANSE_ALLOW_UNSAFE)
HANSE_ALLOW_UNSAFE(std::vector<hanse::internal::missing_cause>)
#undef HANSE_ALLOW_UNSAFE

namespace hanse {

/// Takes the outcomes of posts; see post::reply_to.
using answer_sink_actor =
    caf::typed_actor<caf::result<void>(std::vector<answer>), caf::result<void>(stop_atom, caf::error)>;

/// Delivers verified messages to one local engine.
using gateway_actor =
    caf::typed_actor<caf::result<void>(std::vector<inbound>), caf::result<void>(stop_atom, caf::error)>;

/// Owns the database with the durable tables. Answers a write after its commit.
using store_actor = caf::typed_actor<caf::result<void>(write_atom, std::vector<record>),
                                     caf::result<std::vector<record>>(load_atom, std::string),
                                     caf::result<void>(flush_atom), caf::result<void>(stop_atom)>;

/// Routes messages between engines and links, and knows other nodes. Signs nothing. See transport/router/router.hpp.
using router_actor = caf::typed_actor<
    // --- from engines and their handles ---
    caf::result<void>(flush_atom),           // messages from engines wait: see post_queue.hpp
    caf::result<void>(std::vector<handled>), // engines have handled these reliable messages
    // The service for actors_protocol gets (engine_reached_atom, identity) if that engine or node is within reach.
    // The handle_table hears when it is gone.
    caf::result<void>(watch_engine_atom, identity),
    caf::result<void>(unwatch_engine_atom, identity),      // no handle needs that watch any more
    caf::result<void>(handle_sent_atom, identity),         // a handle to that engine of this node was sent
    caf::result<void>(put_atom, identity, identity, bool), // see router::note_grant

    // --- from whoever starts, moves or ends an engine ---
    caf::result<void>(add_engine_atom, engine_entry),                          // answers when it is advertised
    caf::result<engine_entry>(remove_engine_atom, identity, error),            // engine_down, or none: it moves away
    caf::result<void>(engine_ended_atom, identity, error, std::vector<bytes>), // with its actor's encoded reason
    caf::result<void>(advertise_atom, std::vector<bytes>),                 // signed adverts of this node or its engines
    caf::result<std::vector<record>>(get_idempotency_keys_atom, identity), // of an engine that leaves
    caf::result<void>(adopt_idempotency_keys_atom, identity, std::vector<record>), // of one that arrives

    // --- from services and carriers ---
    caf::result<void>(std::vector<post>), //
    // messages to this node with that protocol name go to this service_actor; null: ends that
    caf::result<void>(add_service_atom, std::string, caf::strong_actor_ptr),
    // messages to that identity with that protocol name ("": any) go to this service_actor; null: ends that
    caf::result<void>(claim_atom, identity, std::string, caf::strong_actor_ptr),
    // messages that travel by that scheme go to this carrier_actor; null: ends that
    caf::result<void>(add_carrier_atom, std::string, caf::strong_actor_ptr),
    caf::result<void>(service_ended_atom, caf::actor_addr),      // or a carrier
    caf::result<void>(keep_link_atom, identity, std::string),    // keep a link to that node; its address, or empty
    caf::result<void>(datagram_session_atom, std::string, bool), // true: it is up; false: it ended or failed
    caf::result<void>(raise_ids_atom, uint64_t),         // the peer of a datagram session refuses ids up to here
    caf::result<void>(set_members_atom, domain_members), // of a domain; none and no introducers: forget it
    caf::result<void>(domains_loaded_atom),              // all that the node had before this start are set
    caf::result<void>(heard_nearby_atom, identity, std::string), // that node has announced that address on the LAN
    caf::result<void>(address_lost_atom, std::string),           // this machine has lost that IP address

    // --- from the transport and its links; the router assigns the ids of links ---
    caf::result<uint64_t>(accept_link_atom, std::string), // a peer connected from that address: returns the link's id
    caf::result<void>(link_up_atom, uint64_t, link_peer, caf::strong_actor_ptr), // its link_actor
    caf::result<void>(received_atom, identity, std::vector<inbound>),            // from that node, verified
    caf::result<uint64_t>(learn_atom, identity,
                          std::vector<bytes>), // its adverts (none: the operator's): how many are new
    caf::result<void>(unsent_atom, std::vector<outbound>, error),            // dropped before they were sent
    caf::result<void>(link_measured_atom, link_id, link_metrics, link_load), //
    caf::result<void>(misbehaved_atom, identity),                            //
    caf::result<void>(link_down_atom, uint64_t, error),                      // it has ended, or could not be opened

    // --- from the node and its operator ---
    caf::result<void>(keep_program_link_atom, identity, std::string), // see router::keep_link_for_program
    caf::result<void>(put_atom, identity, bool),                      // see router::add_peer
    caf::result<void>(remove_atom, identity, bool),                   // see router::remove_peer
    caf::result<void>(set_trust_atom, identity, uint8_t),             //
    caf::result<void>(drop_idempotency_keys_atom, identity),          // of that node's requests
    caf::result<void>(end_waiting_atom, identity),                    // of that engine's messages, for their causes
    caf::result<void>(take_over_atom),                                // from the incarnation that has fenced this one
    caf::result<void>(retire_atom),                                   // advertises that all engines here end
    caf::result<bool>(wind_down_atom), // ahead of a stop; returns whether messages or answers are still being delivered
    caf::result<bool>(wind_down_atom, identity), // see router::wind_down for an engine
    caf::result<void>(stop_atom),

    // --- questions, from anybody ---
    caf::result<engine_entry>(get_engine_atom, identity),                        // of this node
    caf::result<std::vector<engine_entry>>(list_hosted_atom),                    //
    caf::result<std::vector<engine_info>>(list_engines_atom, identity),          // with a known domain: at its members
    caf::result<std::vector<internal::missing_cause>>(list_missing_causes_atom), //
    caf::result<std::vector<peer_info>>(list_peers_atom),                        //
    caf::result<std::vector<weighted_address>, bool>(get_addresses_atom, identity), // true: by the operator
    caf::result<std::vector<bytes>>(get_advert_atom, identity), // a node's signed advert; none if it is unknown
    // the adverts that a node needs to answer us if it has never heard of us: bundle_adverts_bytes_max at most
    caf::result<std::vector<bytes>>(get_introduction_atom),
    caf::result<caf::strong_actor_ptr>(get_link_atom, identity),  // the link_actor for that node or engine
    caf::result<route>(resolve_atom, route_request),              //
    caf::result<route_explanation>(explain_atom, route_request),  //
    caf::result<void>(watch_routes_atom, caf::strong_actor_ptr)>; // gets routes_changed_atom from then on

/// Gets the changes in the domains of a node.
using domain_listener_actor =
    caf::typed_actor<caf::result<void>(domain_change), caf::result<void>(domain_role_changed)>;

/// The domains of a node: a service for their protocols, and requests of operators and engines (domains.hpp).
using domain_actor = caf::typed_actor<
    caf::result<void>(std::vector<inbound>), caf::result<void>(link_up_atom, identity),
    caf::result<void>(link_down_atom, identity), caf::result<void>(stop_atom), //
    caf::result<void>(enter_atom, enrolment), caf::result<void>(leave_atom, identity),
    caf::result<void>(publish_atom, std::vector<bytes>),          // signed DomainAdverts
    caf::result<void>(expel_atom, identity, identity, bool),      // domain, member; true: its content is erased
    caf::result<void>(expel_atom, identity, identity, identity),  // domain, member, and who replaces it
    caf::result<void>(promote_atom, identity, identity, uint8_t), //
    caf::result<void>(put_atom, identity, std::string, std::vector<bytes>), // domain, key, one value
    caf::result<void>(assume_complete_atom, identity),                      // all data of this node is here
    caf::result<std::vector<bytes>>(get_secret_atom, identity),             // domain_node::secrets
    caf::result<enrolment>(get_enrolment_atom, identity),                   // its advert and its keys as they are now
    caf::result<std::vector<bytes>>(find_domain_atom, identity),            // its signed DomainAdvert
    caf::result<void>(find_atom, identity),                                 // domain_node::find_secretly
    caf::result<std::vector<domain_report>>(list_atom),                     //
    caf::result<std::vector<domain_member>>(list_members_atom, identity),   //
    caf::result<std::vector<domain_report>>(list_summaries_atom),           // domain_node::summaries
    caf::result<std::vector<bytes>>(get_advert_atom, identity),             // its advert, if it is here
    caf::result<identity>(resolve_atom, identity),                          // domain_node::present_of
    // domain, durable engine: the number of its last write that this node has performed there, or 0
    caf::result<uint64_t>(load_atom, identity, identity),
    // values; a write waits that many ms until the node may write, and is durable when answered
    caf::result<void>(write_value_atom, identity, value_change, uint32_t),
    caf::result<std::string>(get_value_atom, identity, std::string), caf::result<key_page>(list_keys_atom, key_query),
    caf::result<change_page>(watch_values_atom, change_query),
    caf::result<lace_drawing>(draw_lace_atom, identity, uint64_t),                // domain, newest blocks
    caf::result<void>(watch_domains_atom, caf::strong_actor_ptr),                 // a domain_listener_actor
    caf::result<void>(find_timeout_atom, identity), caf::result<void>(tick_atom), //
    caf::result<checkpoint_proposal>(propose_checkpoint_atom, identity),
    // an encoded checkpoint_request and its signature; how many other members also get the archive
    caf::result<void>(make_checkpoint_atom, identity, std::vector<bytes>, uint32_t),
    // domain, one roster; the sender is a topic_actor, and gets check_domains_atom when an overlay changes
    caf::result<void>(set_roster_atom, identity, std::vector<bytes>),
    caf::result<void>(ask_to_dial_atom, identity), // a distant member, which this node fails to dial
    // files with news: the holdings of a domain, and then its lineage; what a node with other holdings lacks; takes
    // items of a writer, and returns the two numbers of news_count when they are durable
    caf::result<std::vector<bytes>>(load_atom, identity),
    caf::result<std::vector<bytes>>(load_atom, identity, std::vector<bytes>),
    caf::result<std::vector<bytes>>(learn_atom, identity, identity, std::vector<bytes>),
    caf::result<void>(enter_atom, std::vector<bytes>), // domain_node::follow_by_file
    caf::result<void>(use_blocks_atom,
                      caf::strong_actor_ptr),         // a block_actor, which stores the archives
    caf::result<void>(fetch_archive_atom, identity)>; // fetch the archive that is needed in that domain

/// A subscriber of a topic. Gets events in order, several in one message if there are several.
using topic_listener_actor = caf::typed_actor<caf::result<void>(std::vector<topic_delivery>)>;

/// The topics of a node: a service for their protocol, the claimant of every known topic, and requests (topics.hpp).
using topic_actor = caf::typed_actor<
    caf::result<void>(std::vector<inbound>), caf::result<void>(link_up_atom, identity),
    caf::result<void>(link_down_atom, identity), caf::result<void>(stop_atom), //
    caf::result<void>(domain_change), caf::result<void>(domain_role_changed),  //
    caf::result<void>(learn_atom, std::vector<bytes>),                         // signed topic adverts
    caf::result<void>(claim_atom, std::vector<bytes>),                         // the same, which a handle still uses
    caf::result<void>(remove_atom, identity, bool),                            // that topic, at all members; by force
    caf::result<void>(remove_atom, std::vector<bytes>), // the topics of these signed removals, with their events
    caf::result<void>(publish_atom, topic_publication), //
    caf::result<uint64_t>(add_subscriber_atom, subscribe_request), caf::result<void>(remove_subscriber_atom, uint64_t),
    caf::result<topic_fetch>(fetch_events_atom, uint64_t, uint32_t,
                             uint32_t),                               // subscription, events at most, ms to wait
    caf::result<void>(keep_topic_atom, identity, bool, bool),         // wanted, by force
    caf::result<void>(keep_topic_atom, identity, uint64_t, uint64_t), // as topic_retention
    caf::result<std::vector<topic_report>>(list_atom),                //
    caf::result<std::vector<topic_report>>(list_atom, identity),      // that topic, if it is known
    caf::result<uint64_t>(count_members_atom, identity),              // how many members of that domain it knows
    // files with news: the statements about a domain's topics, and takes those of a writer
    caf::result<std::vector<bytes>>(load_atom, identity), caf::result<void>(learn_atom, identity, std::vector<bytes>),
    // the events of a topic after a cursor, and then the next cursor; "": only the cursor at the end
    caf::result<std::vector<bytes>>(load_atom, identity, std::string),
    // topic, writer, such events; answers like the domain_actor
    caf::result<std::vector<bytes>>(learn_atom, identity, identity, std::vector<bytes>),
    caf::result<void>(learn_atom, identity, std::string), // how far the writer's logs reach
    // a domain that this node leaves, and its custodians; answers how many events none of them has yet
    caf::result<uint64_t>(flush_atom, identity, std::vector<peer_info>),
    caf::result<void>(check_domains_atom),                 //
    caf::result<void>(report_trees_atom),                  //
    caf::result<void>(wait_over_atom, uint64_t, uint64_t), // a fetch has waited long enough
    caf::result<void>(flush_atom)>;

/// The blocks of a node: a service for the storage protocols, and requests of operators and engines (blocks.hpp). A
/// token identifies an operation, which ends with the actor that started it.
using block_actor = caf::typed_actor<
    caf::result<void>(std::vector<inbound>), caf::result<void>(link_up_atom, identity),
    caf::result<void>(link_down_atom, identity), caf::result<void>(stop_atom), //
    caf::result<void>(domain_change), caf::result<void>(domain_role_changed),  //
    caf::result<content_kept>(put_atom, put_request, std::vector<bytes>),      // whole content, durable when answered
    caf::result<std::vector<bytes>>(load_atom, get_request),                   // whole content
    caf::result<std::vector<bytes>>(load_atom, digest),                        // one block, if it is here
    caf::result<void>(put_atom, block_batch),                                  // durable after the next flush
    caf::result<void>(flush_atom),                            // everything before it is durable when answered
    caf::result<uint64_t>(put_atom, identity, uint64_t),      // begins a put with that lease: returns a token
    caf::result<void>(flush_atom, uint64_t, digest),          // finishes that put with its root block
    caf::result<uint64_t>(remove_atom, get_request, bool),    // removes content; true: by force
    caf::result<uint64_t>(remove_atom, identity, identity),   // erases all of a domain, or of a member in it
    caf::result<uint64_t>(load_atom, std::string),            // copies the ledger there: returns the last position
    caf::result<void>(flush_atom, uint32_t),                  // waits up to that many ms for copies in the background
    caf::result<uint64_t>(keep_atom, replicate_request),      // copies to other members: returns a token
    caf::result<spread_state>(keep_atom, uint64_t, uint32_t), // answers when done, or after that many ms
    caf::result<uint64_t>(find_atom, get_request),            // fetches a stream: returns a token
    caf::result<content_part>(find_atom, uint64_t, uint32_t), // waits that many ms for bytes
    caf::result<void>(remove_atom, uint64_t),                 // ends the operation of that token
    caf::result<block_report>(list_atom),                     //
    caf::result<std::vector<block_entry>>(list_atom, digest, uint32_t), // the next ones after that name
    caf::result<uint64_t>(collect_atom),                                // ends expired leases
    caf::result<verify_result>(verify_atom, digest, uint32_t),          // the next ones after that name
    caf::result<void>(set_tree_atom, topic_tree),                       //
    caf::result<void>(check_domains_atom), caf::result<void>(wait_over_atom, uint64_t, uint64_t)>;

/// Opens the links that the router asks for, and listens.
using transport_actor =
    caf::typed_actor<caf::result<std::string>(listen_atom, std::string),       // answers the actual address
                     caf::result<void>(stop_listening_atom, std::string),      // at such an address
                     caf::result<void>(dial_atom, pool_effects::dial_request), //
                     caf::result<void>(dialled_atom, uint64_t, int, error),    // the socket of a dial, or the error
                     caf::result<void>(accept_ready_atom, uint64_t),           // connections wait at that socket
                     caf::result<caf::strong_actor_ptr>(memory_dial_atom,
                                                        caf::strong_actor_ptr), // mem://: from the peer's link
                     caf::result<void>(close_link_atom, uint64_t, error, bool), // true: sends what waits first
                     caf::result<void>(link_ended_atom, uint64_t),              //
                     caf::result<void>(stop_atom)>;

/// One link: its socket, the TLS session, signing and verification.
using link_actor =
    caf::typed_actor<caf::result<void>(std::vector<outbound>), // to be signed and sent
                     caf::result<void>(resume_atom),           // its socket is ready
                     caf::result<void>(caf::byte_buffer),      // mem://: from the peer's link
                     caf::result<void>(established_atom),      // the peer is no stranger
                     caf::result<void>(link_up_atom),          // the link that it takes over from has ended
                     caf::result<void>(credit_atom),           // enough input was handled to read on
                     caf::result<void>(start_link_atom, caf::strong_actor_ptr), // mem://: the peer's link
                     caf::result<void>(adverts_atom, std::vector<bytes>),
                     caf::result<void>(sealed_atom, std::vector<bytes>), // payloads that a test has made
                     caf::result<void>(drained_atom),                    // from itself: no more messages will come
                     caf::result<void>(closed_atom, std::string),        // mem://: the peer's link is gone
                     caf::result<void>(wind_down_atom),                  // its node has begun to stop
                     caf::result<void>(close_link_atom, error, bool),    // true: sends what waits first
                     caf::result<void>(flush_atom)>;

} // namespace hanse
