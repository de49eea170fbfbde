# Nodes that are used for a long time, stopped, or started with a wrong clock, in virtual time.
hanse_test(long_running_test LABEL unit USES hanse::actors hanse::test)
