# Generated histories of topics, kept ones and those with no option set: in the simulator, and with real processes.
hanse_generator(generated_topics SOURCES endings.cpp fleet.cpp checker.cpp generator.cpp)
add_test(NAME generated_topics COMMAND generated_topics $<IF:${HANSE_UNOPTIMISED},10,40> 1)
set_tests_properties(generated_topics PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S} COST 30)
hanse_generator(generated_topic_defaults SOURCES defaults.cpp)
add_test(NAME generated_topic_defaults COMMAND generated_topic_defaults $<IF:${HANSE_UNOPTIMISED},5,20> 1)
set_tests_properties(generated_topic_defaults PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S} COST 30)
# A resumed subscriber is owed no gap for a chain that has ended just before it subscribed.
add_test(NAME generated_topic_defaults_seed_32518277334 COMMAND generated_topic_defaults 1 32518277334)
set_tests_properties(generated_topic_defaults_seed_32518277334 PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
foreach(seed IN ITEMS
    31 # a durable subscriber's node begins to keep before it has heard that the last keeper has erased
    55 # a reader asks another node where its history begins, and that node lacks events
    67 # a tail has an event whose cause it has skipped, and the event between them has expired
    83 # a node is off for weeks, with the events of a committed turn in its outbox
    116 # a tail has skipped events that are older than a subscription
    171 # a keeper gets an event just after it has said that it has no more
    199 # a keeper has an event whose causes have expired
    228 # a restored keeper meets its own statement that it has ended
    5000026 # a tail has dropped a large event among the last ones
    9100057 # a restored keeper lacks an event that only a node has which no longer takes part
    3294395926021 # a tail has skipped events among the last ones
    1798831979070 # old events expire while a new reader asks other nodes where it begins
    1426401523114 # tails lack the old events of a chain, and a restored keeper lacks only the next one
    5121 # the acknowledgement of an earlier roster arrives while a keeper's new record waits to be announced
    5143 # a parcel on a keeper's disk has more events than its entry
    5176 # the multicast brings a tail the events of a hole, after the keeper has searched it
    5185 # a keeper has a hole for events that are later than a subscription with a history
    5535 # a tail from the other side of a split has fewer events than a history, and no hole
    6273 # events fill a hole, and only a lost event links them to their causes
    20832 # a log that has skipped the latest events is asked for a short history
    21313 # a restore takes the last events of a history that has begun
    21337 # one keeper has let an event expire that another one is about to get
    30386 # a keeper gets an event late that a new reader's node has had for weeks
    30596 # a new reader's node sees an older chain arrive, and its start passes a later one
    31461 # a new keeper has got old events late, and is asked where a short history begins
    50067 # a power cut follows an expulsion at once
    1798979000770 # the node that is asked where a reader begins has just got an old event
    1799000000030 # members hear of a longer retention after they have sent their rosters
    1799000000238 # a short history reaches a filled hole that lies before expired events
    1799000000318 # a reader without history begins while an old chain has arrived in part
    1799000000843 # a keeper with a new disk gets an event before a cause that only lost events name
    1799000001658 # likewise, for a reader that comes later
    1798993590000 # a short history begins among filled holes, whose cause has arrived late
    1798993590376 # a tail begins to keep just as a reader asks it for a short history
    1799004591145 # an unused tail gets events while it offers earlier ones, and their publisher is restored
    1799026000400 # an unused tail gets events just after its offer, and their only keeper has dropped them
    1799026001439 # a filled hole needs an event that follows expired ones, whose causes the keeper still has
    1799061368380 # a former keeper refuses an event, because the new one has yet to copy its log
    1799061369421 # a reader returns without a cursor, and its node has let the events around its beginning expire
    244) # events expire while they wait for a durable engine that restarts
  add_test(NAME generated_topics_seed_${seed} COMMAND generated_topics 1 ${seed})
  set_tests_properties(generated_topics_seed_${seed} PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
endforeach()
foreach(replay IN ITEMS
    1799401267:1,2,3,4,5,13,17,21,25,28,29,30,35 # a keeper with a new disk drops the event that follows lost ones
    1799401519:1,2,3,6,10,22,24,26,28,30,31,32,34 # a restored node reads on before it has heard of a new keeper
    # a tail becomes unused just as an event expires that the longest keeper has yet to confirm
    1799600307:1,2,3,4,5,6,7,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,25,26,28,29,30,31,32,33,34,36,37
    880001791:1,3,5,7,9,13,15,17,27,29 # a subscription begins while a new keeper has copied a part of an old chain
    # an event expires in a tail whose neighbours are no keepers, before a keeper has confirmed it
    880002962:1,2,3,4,17,18,21,26,27,32,33,34,35,36,37
    7700006:1,35,36 # a member looks for the domain's successor, and has taken all of its contacts for silent
    1799401933:1,3,4,5,6,10,11,17,23,24,31) # a slow reader needs the tails for longer than a gap waits for them
  string(REGEX MATCH "^[0-9]+" seed ${replay})
  add_test(NAME generated_topics_seed_${seed} COMMAND generated_topics)
  set_tests_properties(generated_topics_seed_${seed} PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S}
    ENVIRONMENT HANSE_SEED=${replay})
endforeach()
add_test(NAME generated_topics_processes
  COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program> ../../generated/topics/processes.py 2 2)
set(slow_readers ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program> ../../generated/topics/slow_readers.py)
add_test(NAME generated_topics_slow_readers COMMAND ${slow_readers} 2 9)
set_tests_properties(generated_topics_processes generated_topics_slow_readers PROPERTIES LABELS cluster TIMEOUT 800 SKIP_RETURN_CODE 77)
if(HANSE_NEW_SEEDS) # a tenth as many as the simulator's scenarios, because each takes longer
  math(EXPR new_seeds "(${HANSE_NEW_SEEDS} + 9) / 10")
  add_test(NAME generated_topics_new_seeds COMMAND generated_topics ${new_seeds} ${HANSE_FIRST_SEED})
  add_test(NAME generated_topic_defaults_new_seeds COMMAND generated_topic_defaults ${new_seeds} ${HANSE_FIRST_SEED})
  set_tests_properties(generated_topics_new_seeds generated_topic_defaults_new_seeds
    PROPERTIES LABELS sim TIMEOUT 1800 COST 30)
  add_test(NAME generated_topics_slow_readers_new_seeds COMMAND ${slow_readers} 2 ${HANSE_FIRST_SEED})
  set_tests_properties(generated_topics_slow_readers_new_seeds PROPERTIES LABELS cluster TIMEOUT 800 SKIP_RETURN_CODE 77)
endif()
