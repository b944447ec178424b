"""The commits of the earlier releases, which tests take from git."""
PROTOCOL_1 = 'a56c9abb'  # a commit of Kapacitor 0.1.0
RELEASE_1 = '4fb04b61'  # a later commit of 0.1.0
RELEASE_2 = '1e1b6e5e'  # 0.2.0
RELEASE_3 = '8a8d5806'  # 0.3.0
RELEASE_4 = '3ffa12b0'  # 0.4.0
RELEASE_5 = 'fab701f3'  # 0.5.0
RELEASE_6 = 'f57574f5'  # 0.6.0
PREVIOUS_RELEASE = RELEASE_6  # previous_release.py runs its tests
