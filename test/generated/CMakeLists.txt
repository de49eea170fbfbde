# The tests that generate their cases from seeds, one folder for each subject.
foreach(subject IN ITEMS access_control call_contract causal_order domains durable_engines outages quotas restores routing topics workflows)
  add_subdirectory(${subject})
endforeach()
